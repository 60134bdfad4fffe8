"""Decides whether a series of samples still rises in its second half.

Snapshots and compactions make saw teeth, whose peaks differ by chance. So the series is reduced to levels: the minimum of each
window of an eighth of the run. A level counts as a rise only if it exceeds all earlier ones, which a repeating tooth never does.
The same test on the windows' medians finds teeth that grow from a constant floor."""

import math
import statistics
from collections import namedtuple

WINDOWS = 8
WINDOW_SAMPLES_MIN = 3
SAMPLES_MIN = 4 * WINDOW_SAMPLES_MIN
STEP_FACTOR = 10  # A single step passes if it is below this many tolerances: a table that doubles once, a new peak of memory.

# The rise in a quarter of the run that is accepted: `amount` in the unit of the series, or `share` of its level if that is more.
Tolerance = namedtuple("Tolerance", "amount share")


def largest_fall(values):
    peak, fall = values[0], 0
    for value in values:
        peak = max(peak, value)
        fall = max(fall, peak - value)
    return fall


def estimate_noise(values, width):
    """Returns how much the level of a window varies by chance: with the height of the teeth, and with where the samples hit them."""
    falls = [largest_fall(values[start:start + width]) for start in range(0, len(values) - width + 1, width)]
    step = statistics.median(after - before for before, after in zip(values, values[1:]))
    return max(statistics.median(falls) / math.sqrt(width), step)


def highest_level(values, width, level):
    stride = max(1, width // 16)
    return max(level(values[start:start + width]) for start in range(0, len(values) - width + 1, stride))


def find_rise(values, tolerance):
    """Returns by how much the series has risen in its second half, or 0 if it is flat."""
    assert len(values) >= SAMPLES_MIN
    width = max(WINDOW_SAMPLES_MIN, len(values) // WINDOWS)
    noise = estimate_noise(values, width)
    for level, chance in ((min, noise), (statistics.median, 2 * noise)):
        by_half, by_three_quarters = (highest_level(values[:len(values) * quarters // 4], width, level) for quarters in (2, 3))
        last = level(values[-width:])
        accepted = max(tolerance.amount, tolerance.share * by_half) + chance
        is_steady = min(by_three_quarters - by_half, last - by_three_quarters) > accepted
        if is_steady or (level is min and last - by_half > STEP_FACTOR * accepted):
            return last - by_half
    return 0
