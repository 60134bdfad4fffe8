package raftd;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.OptionalLong;

/**
 * Converts the text of a valid JSON number, in time and memory that its exponent does not affect. A number that does
 * not fit causes an {@link ArithmeticException}.
 */
final class JsonNumbers {
    private static final int MAX_LONG_LENGTH = Long.toString(Long.MIN_VALUE).length();

    private JsonNumbers() {}

    /** Returns the value of any valid JSON, if it is written as an integer that fits a {@code long}. */
    static OptionalLong tryLong(String text) {
        if (text.length() > MAX_LONG_LENGTH) {
            return OptionalLong.empty();
        }
        for (int i = text.startsWith("-") ? 1 : 0; i < text.length(); i++) {
            if (!isDigit(text.charAt(i))) {
                return OptionalLong.empty();
            }
        }
        try {
            return OptionalLong.of(Long.parseLong(text));
        } catch (NumberFormatException overflow) {
            return OptionalLong.empty();
        }
    }

    /** Returns a {@code Long} if {@link #tryLong} does, and otherwise a {@code BigDecimal}. */
    static Number toNumber(String text) {
        OptionalLong integer = tryLong(text);
        return integer.isPresent() ? Long.valueOf(integer.getAsLong()) : toBigDecimal(text);
    }

    /** Returns an integer between two inclusive bounds. It may be written as {@code 1.0} or {@code 1e3}. */
    static long toLong(String text, long min, long max) {
        BigInteger value = toBigInteger(text);
        if (value.bitLength() >= Long.SIZE || value.longValue() < min || value.longValue() > max) {
            throw outOfRange();
        }
        return value.longValue();
    }

    static BigInteger toBigInteger(String text) {
        BigDecimal value = toBigDecimal(text);
        if (value.signum() == 0) {
            return BigInteger.ZERO;
        }
        long integerDigits = (long) value.precision() - value.scale();
        if (integerDigits > ParserLimits.MAX_DIGITS) {
            throw tooManyDigits();
        }
        if (integerDigits > 0) {
            BigInteger integer = value.toBigInteger();
            if (value.compareTo(new BigDecimal(integer)) == 0) {
                return integer;
            }
        }
        throw new ArithmeticException("it has a fraction");
    }

    static BigDecimal toBigDecimal(String text) {
        if (countDigits(text) > ParserLimits.MAX_DIGITS) {
            throw tooManyDigits();
        }
        try {
            return new BigDecimal(text);
        } catch (NumberFormatException exponentOverflow) {
            throw outOfRange();
        }
    }

    static double toDouble(String text) {
        double value = Double.parseDouble(text);
        if (Double.isInfinite(value)) {
            throw outOfRange();
        }
        return value;
    }

    static float toFloat(String text) {
        float value = Float.parseFloat(text);
        if (Float.isInfinite(value)) {
            throw outOfRange();
        }
        return value;
    }

    private static int countDigits(String text) {
        int digits = 0;
        for (int i = 0; i < text.length(); i++) {
            if (isDigit(text.charAt(i))) {
                digits++;
            }
        }
        return digits;
    }

    private static boolean isDigit(char c) {
        return c >= '0' && c <= '9';
    }

    private static ArithmeticException outOfRange() {
        return new ArithmeticException("it is out of range");
    }

    private static ArithmeticException tooManyDigits() {
        return new ArithmeticException("it has more than " + ParserLimits.MAX_DIGITS + " digits");
    }
}
