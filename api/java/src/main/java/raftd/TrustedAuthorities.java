package raftd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Builds the TLS context for the certificate authorities in a PEM file. */
final class TrustedAuthorities {
    /** A {@link CertificateFactory} fails at any other block, such as a key. */
    private static final Pattern CERTIFICATE =
            Pattern.compile("-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----");

    private TrustedAuthorities() {}

    /**
     * Returns a context that trusts the authorities in a file, and those of the JDK if {@code includesDefaults} is set.
     *
     * @throws IllegalArgumentException if the file cannot be read, or has no certificate
     */
    static SSLContext newContext(Path pem, boolean includesDefaults) {
        try {
            List<Certificate> authorities = readCertificates(pem);
            if (includesDefaults) {
                authorities.addAll(listDefaults());
            }
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            for (Certificate authority : authorities) {
                store.setCertificateEntry("authority-" + store.size(), authority);
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, newTrustManagers(store), null);
            return context;
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw new IllegalArgumentException("cannot load the certificate authorities in " + pem + ": " + e, e);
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

    private static List<Certificate> listDefaults() throws GeneralSecurityException {
        List<Certificate> authorities = new ArrayList<>();
        for (TrustManager manager : newTrustManagers(null)) {
            if (manager instanceof X509TrustManager x509) {
                authorities.addAll(List.of(x509.getAcceptedIssuers()));
            }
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
