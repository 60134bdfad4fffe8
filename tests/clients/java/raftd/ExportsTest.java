package raftd;

import static java.util.stream.Collectors.joining;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.IOException;
import java.lang.module.ModuleDescriptor;
import java.lang.module.ModuleFinder;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Released programs rely on the declarations in exports.txt, and on whatever else the module exports. */
class ExportsTest {
    private static final Path EXPORTS = Path.of("tests/clients/java/exports.txt");
    private static final Set<String> METHODS_OF_OBJECT = Set.of("equals", "hashCode", "toString");

    @Test
    void moduleExportsOnePackageAndRequiresOnlyTheBase() throws URISyntaxException {
        ModuleDescriptor module = ModuleFinder.of(findClasses()).find("raftd").orElseThrow().descriptor();
        assertEquals(List.of("raftd"), module.exports().stream().map(Object::toString).toList());
        assertEquals(List.of("java.base"), module.requires().stream().map(ModuleDescriptor.Requires::name).toList());
        assertEquals(Set.of(), module.opens());
        assertFalse(module.isOpen());
    }

    @Test
    void packageHasExactlyTheListedDeclarations() throws IOException, URISyntaxException, ClassNotFoundException {
        Set<String> declared = new TreeSet<>();
        try (Stream<Path> files = Files.list(findClasses().resolve("raftd"))) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                Class<?> type = Class.forName("raftd." + file.getFileName().toString().replace(".class", ""));
                if (isExported(type)) {
                    declared.addAll(listDeclarations(type));
                }
            }
        }
        List<String> listed = Files.readAllLines(EXPORTS).stream().filter(line -> !line.matches("|#.*")).toList();
        Stream<String> missing = listed.stream().filter(line -> !declared.contains(line)).map(line -> "\n- " + line);
        Stream<String> added = declared.stream().filter(line -> !listed.contains(line)).map(line -> "\n+ " + line);
        assertEquals("", Stream.concat(missing, added).collect(joining()), "the differences from " + EXPORTS);
    }

    private static Path findClasses() throws URISyntaxException {
        return Path.of(RaftdClient.class.getProtectionDomain().getCodeSource().getLocation().toURI());
    }

    private static boolean isExported(Class<?> type) {
        Class<?> outer = type.getEnclosingClass();
        return isVisible(type.getModifiers()) && (outer == null || isExported(outer));
    }

    private static boolean isVisible(int modifiers) {
        return Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
    }

    /** Returns a line for the type and for each of its members, with the names of packages removed. */
    private static List<String> listDeclarations(Class<?> type) {
        List<Member> members = new ArrayList<>(List.of(type.getDeclaredConstructors()));
        members.addAll(List.of(type.getDeclaredMethods()));
        members.addAll(List.of(type.getDeclaredFields()));
        Stream<String> ofMembers = members.stream()
                .filter(member -> isVisible(member.getModifiers()) && !member.isSynthetic())
                .filter(member -> !METHODS_OF_OBJECT.contains(member.getName()))
                .map(ExportsTest::describeMember);
        return Stream.concat(Stream.of(describeType(type)), ofMembers)
                .map(line -> (type.getName() + ": " + line).replaceAll("\\b([a-z]+\\.)+(?=[A-Z])", ""))
                .map(line -> line.replace('$', '.'))
                .toList();
    }

    private static String describeType(Class<?> type) {
        String kind = type.isInterface() ? "interface" : type.isRecord() ? "record" : "class";
        int modifiers = kind.equals("class") ? type.getModifiers() & (Modifier.ABSTRACT | Modifier.FINAL) : 0;
        return (modifiers == 0 ? "" : Modifier.toString(modifiers) + " ")
                + (type.isSealed() ? "sealed " : "")
                + kind
                + join("<", type.getTypeParameters(), ">")
                + (kind.equals("class") && type.getSuperclass() != Object.class
                        ? " extends " + type.getSuperclass().getName() : "")
                + join(" implements ", type.getGenericInterfaces(), "");
    }

    private static String describeMember(Member member) {
        String prefix = Modifier.isStatic(member.getModifiers()) ? "static " : "";
        if (member instanceof Field field) {
            return prefix + field.getGenericType().getTypeName() + " " + field.getName();
        } else if (member instanceof Constructor<?> constructor) {
            return "new" + describeParameters(constructor);
        }
        Method method = (Method) member;
        return prefix + (method.isDefault() ? "default " : "") + join("<", method.getTypeParameters(), "> ")
                + method.getGenericReturnType().getTypeName() + " " + method.getName() + describeParameters(method);
    }

    private static String describeParameters(Executable executable) {
        String parameters = join("", executable.getGenericParameterTypes(), "");
        return "(" + (executable.isVarArgs() ? parameters.replaceFirst("\\[]$", "...") : parameters) + ")"
                + join(" throws ", executable.getGenericExceptionTypes(), "");
    }

    /** Returns the names of the types between prefix and suffix, or nothing if there is no type. */
    private static String join(String prefix, Type[] types, String suffix) {
        return types.length == 0 ? "" : Arrays.stream(types).map(Type::getTypeName)
                .collect(joining(", ", prefix, suffix));
    }
}
