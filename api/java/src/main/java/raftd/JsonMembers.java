package raftd;

import java.util.ArrayList;
import java.util.List;

/** An immutable index of the members of a JSON object. It holds offsets, and copies no text. */
final class JsonMembers {
    /**
     * The offsets of a value in the text.
     *
     * @param members null unless the value is an object that was indexed
     */
    record Value(int start, int end, JsonMembers members) {}

    /** The offsets of the name include its quotes. */
    private record Member(int nameStart, int nameEnd, Value value) {}

    private final String text;
    private final List<Member> members;

    private JsonMembers(String text, List<Member> members) {
        this.text = text;
        this.members = members;
    }

    /** Consumes the next value of a scanner, and indexes that many levels of objects. It recurses as deep. */
    static Value index(JsonScanner scanner, int levels) {
        if (levels == 0 || !scanner.isBeforeObject()) {
            scanner.nextValue();
            return new Value(scanner.start(), scanner.end(), null);
        }
        scanner.next();
        int start = scanner.start();
        List<Member> members = new ArrayList<>();
        while (scanner.next() == JsonScanner.Token.NAME) {
            members.add(new Member(scanner.start(), scanner.end(), index(scanner, levels - 1)));
        }
        return new Value(start, scanner.end(), new JsonMembers(scanner.text(), members));
    }

    /** Returns the value of the last member with that name, or null if there is none. */
    Value find(String name) {
        for (int i = members.size() - 1; i >= 0; i--) {
            Member member = members.get(i);
            if (isName(member.nameStart(), member.nameEnd(), name)) {
                return member.value();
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
