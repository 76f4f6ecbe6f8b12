package org.pgregent.core.decide;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Method;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.Label;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;
import org.pgregent.core.stop.Interruption;

/**
 * Finds out which places in the rules have decided an HA cycle. A place is a call of a method of {@link Situation} that
 * returns a decision. This class loader runs a copy of the code in which each such call reports itself. A decision that
 * is built but then discarded does not count, which is why line coverage would not do.
 */
public final class DecisionSites extends ClassLoader {

    private static final String SELF = Type.getInternalName(DecisionSites.class);
    private static final String RULES = "org/pgregent/core/rules";
    private static final Set<String> FACTORIES = Stream.of(Situation.class.getDeclaredMethods())
            .filter(method -> method.getGenericReturnType().getTypeName().contains(Decision.class.getName()))
            .map(Method::getName)
            .collect(Collectors.toSet());

    private static final Set<String> KNOWN = ConcurrentHashMap.newKeySet();
    private static final Set<String> REACHED = ConcurrentHashMap.newKeySet();

    /** The decisions of the current cycle, identified by their action, which a copy of a decision shares. */
    private static final ThreadLocal<Map<Object, String>> BUILT = ThreadLocal.withInitial(IdentityHashMap::new);

    private DecisionSites() {
        super(DecisionSites.class.getClassLoader());
    }

    /** Calls a static method without overloads in the copy of the code, and returns its result. */
    public static Object run(Class<?> type, String name, Object... arguments)
            throws ReflectiveOperationException, IOException, URISyntaxException {
        DecisionSites loader = new DecisionSites();
        Path classes = Path.of(Decider.class
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .toURI());
        try (Stream<Path> files = Files.list(classes.resolve(RULES))) {
            files.forEach(file -> loader.instrumented(RULES + "/" + file.getFileName()));
        }
        Method method = Stream.of(loader.loadClass(type.getName()).getDeclaredMethods())
                .filter(candidate -> candidate.getName().equals(name))
                .findFirst()
                .orElseThrow();
        method.setAccessible(true);
        return method.invoke(null, arguments);
    }

    /** Returns the places that have not decided in any {@link #run}, as file and line. */
    public static SortedSet<String> unreached() {
        if (KNOWN.isEmpty()) {
            throw new IllegalStateException("no place that decides was found in " + RULES);
        }
        return KNOWN.stream().filter(site -> !REACHED.contains(site)).collect(Collectors.toCollection(TreeSet::new));
    }

    /** Returns the cells of {@link Interruption#TABLE} that no {@link #run} has looked up. */
    public static List<String> unreachedCells() {
        List<String[]> rows =
                Interruption.TABLE.lines().map(line -> line.split(" +")).toList();
        List<String> cells = new ArrayList<>();
        for (String[] row : rows.subList(1, rows.size())) {
            for (int column = 2; column < row.length; column++) {
                String interruption = rows.get(0)[column];
                if (!row[column].equals("-")
                        && Stream.of(row[1].split(","))
                                .noneMatch(phase -> REACHED.contains(interruption + row[0] + phase))) {
                    cells.add("%s of %s in %s".formatted(interruption, row[0], row[1]));
                }
            }
        }
        return cells;
    }

    /** Called by the copy. */
    public static void lookedUp(Object interruption, Object purpose, Object phase) {
        REACHED.add("" + interruption + purpose + phase);
    }

    /** Called by the copy. */
    public static void built(Optional<?> decision, String site) throws ReflectiveOperationException {
        if (decision.isPresent()) {
            BUILT.get().put(actionOf(decision.get()), site);
        }
    }

    /** Called by the copy. */
    public static void decided(Object decision) throws ReflectiveOperationException {
        Optional.ofNullable(BUILT.get().get(actionOf(decision))).ifPresent(REACHED::add);
        BUILT.get().clear();
    }

    private static Object actionOf(Object decision) throws ReflectiveOperationException {
        return decision.getClass().getMethod("action").invoke(decision);
    }

    @Override
    protected synchronized Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (!name.startsWith("org.pgregent.core.") || name.startsWith(DecisionSites.class.getName())) {
            return super.loadClass(name, resolve);
        }
        Class<?> loaded = findLoadedClass(name);
        if (loaded != null) {
            return loaded;
        }
        byte[] code = instrumented(name.replace('.', '/') + ".class");
        return defineClass(name, code, 0, code.length);
    }

    private byte[] instrumented(String file) {
        try (InputStream in = getResourceAsStream(file)) {
            ClassWriter writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
            new ClassReader(in)
                    .accept(
                            new ClassVisitor(Opcodes.ASM9, writer) {
                                @Override
                                public MethodVisitor visitMethod(
                                        int access, String name, String type, String signature, String[] thrown) {
                                    return new Reporter(
                                            super.visitMethod(access, name, type, signature, thrown), file, name);
                                }
                            },
                            0);
            return writer.toByteArray();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static final class Reporter extends MethodVisitor {
        private final String file;
        private final String method;
        private int line;

        Reporter(MethodVisitor next, String file, String method) {
            super(Opcodes.ASM9, next);
            this.file = file;
            this.method = method;
        }

        @Override
        public void visitCode() {
            super.visitCode();
            if (file.endsWith("/Interruption.class") && method.equals("responseOf")) {
                for (int argument = 0; argument < 3; argument++) {
                    super.visitVarInsn(Opcodes.ALOAD, argument);
                }
                super.visitMethodInsn(
                        Opcodes.INVOKESTATIC, SELF, "lookedUp", "(" + "Ljava/lang/Object;".repeat(3) + ")V", false);
            }
        }

        @Override
        public void visitLineNumber(int number, Label start) {
            line = number;
            super.visitLineNumber(number, start);
        }

        @Override
        public void visitMethodInsn(int opcode, String owner, String name, String type, boolean onInterface) {
            super.visitMethodInsn(opcode, owner, name, type, onInterface);
            if (file.startsWith(RULES) && owner.endsWith("/Situation") && FACTORIES.contains(name)) {
                String site = file.replaceAll(".*/|[$.].*", "") + ".java:" + line;
                KNOWN.add(site);
                super.visitInsn(Opcodes.DUP);
                super.visitLdcInsn(site);
                super.visitMethodInsn(
                        Opcodes.INVOKESTATIC, SELF, "built", "(Ljava/util/Optional;Ljava/lang/String;)V", false);
            }
        }

        @Override
        public void visitInsn(int opcode) {
            if (opcode == Opcodes.ARETURN && file.endsWith("/Decider.class") && method.equals("decide")) {
                super.visitInsn(Opcodes.DUP);
                super.visitMethodInsn(Opcodes.INVOKESTATIC, SELF, "decided", "(Ljava/lang/Object;)V", false);
            }
            super.visitInsn(opcode);
        }
    }
}
