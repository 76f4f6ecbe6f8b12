package org.pgregent.launcher;

import java.io.IOException;
import java.io.InputStream;
import java.lang.invoke.LambdaConversionException;
import java.lang.invoke.LambdaMetafactory;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.ArrayList;
import java.util.List;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.Handle;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;

/**
 * Makes the JVM generate the classes of lambda expressions without running them, so that they are included in the class
 * data sharing archive. An agent's first failover would otherwise generate over a hundred of them while clients wait.
 */
final class LambdaLinker {

    private record Lambda(String method, String factoryType, Type erasedType, Handle body, Type actualType) {}

    private LambdaLinker() {}

    static void link(Class<?> owner) throws IOException, ReflectiveOperationException, LambdaConversionException {
        MethodHandles.Lookup lookup = MethodHandles.privateLookupIn(owner, MethodHandles.lookup());
        for (Lambda lambda : lambdasIn(owner)) {
            LambdaMetafactory.metafactory(
                    lookup,
                    lambda.method(),
                    type(lambda.factoryType()),
                    type(lambda.erasedType().getDescriptor()),
                    find(lookup, lambda.body()),
                    type(lambda.actualType().getDescriptor()));
        }
    }

    private static List<Lambda> lambdasIn(Class<?> owner) throws IOException {
        List<Lambda> found = new ArrayList<>();
        MethodVisitor instructions = new MethodVisitor(Opcodes.ASM9) {
            @Override
            public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... arguments) {
                if (bootstrap.getName().equals("metafactory")) {
                    found.add(new Lambda(
                            name, descriptor, (Type) arguments[0], (Handle) arguments[1], (Type) arguments[2]));
                }
            }
        };
        ClassVisitor methods = new ClassVisitor(Opcodes.ASM9) {
            @Override
            public MethodVisitor visitMethod(int access, String name, String type, String signature, String[] thrown) {
                return instructions;
            }
        };
        try (InputStream file = owner.getResourceAsStream("/" + Type.getInternalName(owner) + ".class")) {
            new ClassReader(file).accept(methods, ClassReader.SKIP_DEBUG | ClassReader.SKIP_FRAMES);
        }
        return found;
    }

    private static MethodHandle find(MethodHandles.Lookup lookup, Handle method) throws ReflectiveOperationException {
        Class<?> owner = lookup.findClass(method.getOwner().replace('/', '.'));
        MethodType type = type(method.getDesc());
        return switch (method.getTag()) {
            case Opcodes.H_INVOKESTATIC -> lookup.findStatic(owner, method.getName(), type);
            case Opcodes.H_NEWINVOKESPECIAL -> lookup.findConstructor(owner, type);
            default -> lookup.findVirtual(owner, method.getName(), type);
        };
    }

    private static MethodType type(String descriptor) {
        return MethodType.fromMethodDescriptorString(descriptor, LambdaLinker.class.getClassLoader());
    }
}
