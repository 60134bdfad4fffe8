package raftd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.util.stream.Collectors.joining;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.InvalidAlgorithmParameterException;
import java.security.KeyStore;
import java.security.KeyStoreException;
import java.security.NoSuchAlgorithmException;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/**
 * A TLS context, and the origin of its certificate authorities for errors. Each factory throws
 * {@link IllegalArgumentException} for settings that no node can satisfy.
 */
record TrustedAuthorities(SSLContext context, String origin) {
    private static final String TRUST_STORE = "javax.net.ssl.trustStore";

    /** The customary names of a truststore that is no file, such as a token of PKCS #11 or the store of Windows. */
    private static final List<String> NO_FILE = List.of("", "NONE", "NUL");

    /** A {@link CertificateFactory} fails at any other block, such as a key. */
    private static final Pattern CERTIFICATE =
            Pattern.compile("-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----");

    /** Trusts only the authorities in a PEM file. */
    static TrustedAuthorities ofFile(Path pem) {
        String origin = "trust(" + pem + ")";
        return new TrustedAuthorities(newContext(pem, origin, List.of()), origin);
    }

    /** Trusts the authorities in the PEM file of {@code RAFTD_TLS_CA}, and those of the JVM if it has any. */
    static TrustedAuthorities ofVariable(Path pem) {
        String source = "RAFTD_TLS_CA=" + pem;
        List<Certificate> defaults = listDefaults();
        String others = defaults.isEmpty()
                ? " alone, since " + describeDefaults() + " is empty, or lacks its password"
                : " and " + describeDefaults();
        return new TrustedAuthorities(newContext(pem, source, defaults), source + others);
    }

    /** Returns the JVM's default context. */
    static TrustedAuthorities ofJvm() {
        SSLContext context;
        try {
            context = SSLContext.getDefault();
        } catch (NoSuchAlgorithmException e) {
            checkDefaults();
            throw cannotLoad(describeProperty("javax.net.ssl.keyStore"), e);
        }
        if (!context.getProtocol().equals("Default")) { // The system properties do not apply.
            return new TrustedAuthorities(context, "SSLContext.setDefault");
        }
        checkDefaults();
        return new TrustedAuthorities(context, describeDefaults());
    }

    /** Returns true if a handshake has failed because of the client's settings, or the node's certificate. */
    static boolean haveRejected(Throwable error) {
        return areUnusable(error) || listCauses(error).anyMatch(CertificateException.class::isInstance);
    }

    /** Returns true if a handshake has failed as it would with any node. Nothing else shows that in a given context. */
    static boolean areUnusable(Throwable error) {
        return lacksAnchors(error) || listCauses(error).anyMatch(cause ->
                cause instanceof SSLHandshakeException && cause.toString().contains("No appropriate protocol"));
    }

    private static boolean lacksAnchors(Throwable error) {
        return listCauses(error).anyMatch(cause ->
                cause instanceof InvalidAlgorithmParameterException && cause.toString().contains("trustAnchors"));
    }

    /** Returns the reason for an error that {@link #haveRejected} accepts. */
    String explain(IOException error) {
        String reason = lacksAnchors(error) ? "the truststore is empty, or lacks its password" : error.getMessage();
        return areUnusable(error)
                ? "cannot load " + origin + ": " + reason
                : reason + "; the certificate authorities come from " + origin;
    }

    /** The JVM silently replaces a missing truststore by its own, and reads one without its password as empty. */
    private static void checkDefaults() {
        String name = System.getProperty(TRUST_STORE, "");
        if (!NO_FILE.contains(name) && !(Files.isRegularFile(Path.of(name)) && Files.isReadable(Path.of(name)))) {
            throw cannotLoad(describeDefaults(), new IOException("the file is missing or unreadable"));
        }
        if (listDefaults().isEmpty()) {
            throw cannotLoad(describeDefaults(), new KeyStoreException(
                    "it has no certificate authority, or needs its password in " + TRUST_STORE + "Password"));
        }
    }

    private static String describeDefaults() {
        return System.getProperty(TRUST_STORE, "").isEmpty() ? "the JVM's truststore" : describeProperty(TRUST_STORE);
    }

    private static String describeProperty(String name) {
        return name + "=" + System.getProperty(name, "");
    }

    private static IllegalArgumentException cannotLoad(String source, Exception error) {
        String reasons = listCauses(error).map(Throwable::toString).collect(joining(": "));
        return new IllegalArgumentException("cannot load " + source + ": " + reasons, error);
    }

    private static Stream<Throwable> listCauses(Throwable error) {
        return Stream.iterate(error, Objects::nonNull, Throwable::getCause);
    }

    private static SSLContext newContext(Path pem, String source, List<Certificate> others) {
        try {
            List<Certificate> authorities = readCertificates(pem);
            authorities.addAll(others);
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            for (Certificate authority : authorities) {
                store.setCertificateEntry("authority-" + store.size(), authority);
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, newTrustManagers(store), null);
            return context;
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw cannotLoad(source, e);
        }
    }

    private static List<Certificate> readCertificates(Path pem) throws IOException, CertificateException {
        CertificateFactory factory = CertificateFactory.getInstance("X.509");
        List<Certificate> certificates = new ArrayList<>();
        Matcher block = CERTIFICATE.matcher(Files.readString(pem, ISO_8859_1));
        while (block.find()) {
            byte[] der = Base64.getMimeDecoder().decode(block.group(1));
            certificates.add(factory.generateCertificate(new ByteArrayInputStream(der)));
        }
        if (certificates.isEmpty()) {
            throw new CertificateException("the file has no certificate in the PEM format");
        }
        return certificates;
    }

    private static List<Certificate> listDefaults() {
        List<Certificate> authorities = new ArrayList<>();
        try {
            for (TrustManager manager : newTrustManagers(null)) {
                if (manager instanceof X509TrustManager x509) {
                    authorities.addAll(List.of(x509.getAcceptedIssuers()));
                }
            }
        } catch (GeneralSecurityException e) {
            throw cannotLoad(describeDefaults(), e);
        }
        return authorities;
    }

    /** Returns the managers that trust a store, or the JDK's authorities if that is null. */
    private static TrustManager[] newTrustManagers(KeyStore store) throws GeneralSecurityException {
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory.getTrustManagers();
    }
}
