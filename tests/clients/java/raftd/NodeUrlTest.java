package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class NodeUrlTest {
    @ParameterizedTest
    @CsvSource({
        "http://node1:8001, false, node1:8001, node1, 8001, ''",
        "http://node1, false, node1, node1, 80, ''",
        "HTTPS://node1//, true, node1, node1, 443, ''",
        "http://project_node_1:65535, false, project_node_1:65535, project_node_1, 65535, ''",
        "http://[::1]:8001/, false, [::1]:8001, ::1, 8001, ''",
        "https://proxy/a%20b/\u00e9/, true, proxy, proxy, 443, /a%20b/%C3%A9",
    })
    void parses(String text, boolean usesTls, String authority, String host, int port, String path) {
        assertEquals(new NodeUrl(usesTls, authority, host, port, path), NodeUrl.parse(text));
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "node1", "node1:8001", "127.0.0.1:8001", "ftp://node1", "http://", "http:///v1", "http://:8001", "http:node1",
        "http://node1:65536", "http://node1:x", "http://[::1", "http://node1/\r\nHeader:",
    })
    void rejects(String text) {
        assertThrows(IllegalArgumentException.class, () -> NodeUrl.parse(text));
    }
}
