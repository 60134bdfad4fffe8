package raftd;

import java.util.Arrays;

/** An immutable index of the members of a JSON object. It holds offsets, and copies only what is looked up. */
final class JsonMembers {
    /** The offsets that each member has, in this order. Those of the name include its quotes. */
    private static final int NAME_START = 0;
    private static final int NAME_END = 1;
    private static final int VALUE_START = 2;
    private static final int VALUE_END = 3;
    private static final int STRIDE = 4;

    private static final int INITIAL_MEMBERS = 4;

    private final String text;
    private final int[] offsets;
    private final int size;

    /** Indexes valid JSON. Any value but an object has no members. */
    JsonMembers(String text) {
        int[] found = new int[INITIAL_MEMBERS * STRIDE];
        int used = 0;
        JsonScanner scanner = JsonScanner.ofValid(text);
        if (scanner.next() == JsonScanner.Token.BEGIN_OBJECT) {
            while (scanner.next() == JsonScanner.Token.NAME) {
                if (used == found.length) {
                    found = Arrays.copyOf(found, 2 * used);
                }
                found[used + NAME_START] = scanner.start();
                found[used + NAME_END] = scanner.end();
                scanner.nextValue();
                found[used + VALUE_START] = scanner.start();
                found[used + VALUE_END] = scanner.end();
                used += STRIDE;
            }
        }
        this.text = text;
        this.offsets = found;
        this.size = used;
    }

    /** Returns a copy of the text of the last member with that name, or null if there is none. */
    String find(String name) {
        for (int i = size - STRIDE; i >= 0; i -= STRIDE) {
            if (isName(offsets[i + NAME_START], offsets[i + NAME_END], name)) {
                return text.substring(offsets[i + VALUE_START], offsets[i + VALUE_END]);
            }
        }
        return null;
    }

    private boolean isName(int start, int end, String name) {
        for (int i = start + 1; i < end - 1; i++) {
            if (text.charAt(i) == '\\') {
                return JsonScanner.unquote(text, start, end).equals(name);
            }
        }
        return end - start - 2 == name.length() && text.startsWith(name, start + 1);
    }
}
