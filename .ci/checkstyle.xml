<?xml version="1.0"?>
<!DOCTYPE module PUBLIC "-//Checkstyle//DTD Checkstyle Configuration 1.3//EN" "https://checkstyle.org/dtds/configuration_1_3.dtd">
<!-- The style of Java files, for .ci/lint. Javadoc's own lint requires the comments of the public interface. -->
<module name="Checker">
    <property name="charset" value="UTF-8"/>
    <module name="FileTabCharacter"/>
    <module name="NewlineAtEndOfFile"/>
    <module name="LineLength">
        <property name="max" value="120"/>
    </module>
    <module name="RegexpSingleline">
        <property name="format" value="\s$"/>
        <property name="message" value="The line ends with a space."/>
    </module>
    <module name="SuppressionSingleFilter">
        <property name="checks" value="MethodLength"/>
        <property name="files" value="(^|/)tests/(bench|clients)/"/>
    </module>

    <module name="TreeWalker">
        <!-- Layout -->
        <module name="Indentation"/>
        <module name="NeedBraces"/>
        <module name="OneStatementPerLine"/>
        <module name="OneTopLevelClass"/>
        <module name="ModifierOrder"/>
        <module name="GenericWhitespace"/>
        <module name="ParenPad"/>
        <module name="WhitespaceAfter"/>
        <module name="MethodLength">
            <property name="max" value="70"/>
        </module>

        <!-- Imports -->
        <module name="AvoidStarImport"/>
        <module name="RedundantImport"/>
        <module name="UnusedImports"/>

        <!-- Names -->
        <module name="TypeName"/>
        <module name="MethodName"/>
        <module name="MemberName"/>
        <module name="ParameterName"/>
        <module name="LocalVariableName"/>
        <module name="ConstantName"/>

        <!-- Likely mistakes -->
        <module name="EmptyCatchBlock">
            <property name="exceptionVariableName" value="^(expected|ignored)$"/>
        </module>
        <module name="EmptyStatement"/>
        <module name="EqualsHashCode"/>
        <module name="InvalidJavadocPosition"/>
        <module name="StringLiteralEquality"/>
        <module name="UnusedLocalVariable"/>
    </module>
</module>
