"""The soak's verdict on synthetic series, as long as those of two minutes and of an hour."""

import math
import random
import unittest

from trend import Tolerance, find_rise

KIB, MIB = 1 << 10, 1 << 20
SHORT, LONG = 60, 1800
TOLERANCE = Tolerance(4 * KIB, 0.01)


def rises(shape, count):
    """Returns the verdict on `count` samples of `shape`, a function of the time from 0 to 1."""
    return find_rise([shape(number / count) for number in range(count)], TOLERANCE) > 0


def tooth(time, period):
    return time / period % 1


class TrendTest(unittest.TestCase):
    def check(self, shape, expected, counts=(SHORT, LONG)):
        for count in counts:
            self.assertEqual(rises(shape, count), expected, f"{count} samples")

    def test_constant_and_falling_series_are_flat(self):
        self.check(lambda time: 0, False)
        self.check(lambda time: MIB * (1 - time), False)

    def test_warm_up_in_the_first_half_is_flat(self):
        self.check(lambda time: 100 * MIB * min(time, 0.4), False)
        self.check(lambda time: 100 * MIB * (1 - math.exp(-12 * time)), False)

    def test_saw_teeth_of_any_period_up_to_half_the_run_are_flat(self):
        for percent in range(4, 51):
            with self.subTest(percent=percent):
                self.check(lambda time: 4 * MIB * tooth(time, percent / 100), False)

    def test_random_teeth_are_flat(self):
        for seed in range(300):
            draw = random.Random(seed)
            with self.subTest(seed=seed):
                self.check(lambda time: 4 * MIB * draw.random(), False, [SHORT] if seed > 10 else [SHORT, LONG])

    def test_burst_at_the_end_is_flat(self):
        self.check(lambda time: 100 * MIB if time > 0.96 else MIB, False)

    def test_one_small_step_is_flat_and_a_large_one_rises(self):
        for moment in (0.55, 0.7, 0.85):
            self.check(lambda time: 100 * MIB + 5 * MIB * (time > moment), False)
            self.check(lambda time: 100 * MIB + 50 * MIB * (time > moment), True)

    def test_file_that_grows_slowly_rises(self):
        self.check(lambda time: 20 * KIB * time, True)
        self.check(lambda time: 2 * KIB * int(20 * time), True)

    def test_rise_that_begins_in_the_second_half_is_found(self):
        self.check(lambda time: MIB * max(0, time - 0.6), True)

    def test_rise_under_larger_teeth_is_found(self):
        for seed in range(10):
            draw = random.Random(seed)
            self.check(lambda time: 4 * MIB * draw.random() + 2 * MIB * time, True, [LONG])
            self.check(lambda time: 4 * MIB * draw.random() + 20 * MIB * time, True, [SHORT])

    def test_peak_at_the_start_hides_no_rise(self):
        self.check(lambda time: 100 * MIB if time < 0.04 else MIB * time, True)

    def test_teeth_that_grow_from_a_constant_floor_rise(self):
        self.check(lambda time: 4 * MIB * time * tooth(time, 0.01), True, [LONG])


if __name__ == "__main__":
    unittest.main()
