/* The flow control window of a stream. It begins small, so that a request that must wait holds little memory. */
#include "api/grpc/internal.h"

void grpc_stream_open_window(struct grpc_stream *stream, bool widen) {
    nghttp2_session *session = stream->connection->session;
    int32_t left = nghttp2_session_get_stream_local_window_size(session, stream->id);
    bool is_low = left < (stream->widened ? GRPC_WINDOW_BYTES / 4 : GRPC_FRAME_BYTES);
    if (!is_low && (!widen || stream->widened)) {
        return;
    }
    /* The window is smaller until the client has acknowledged the server's SETTINGS. */
    stream->widened =
        stream->widened || widen ||
        nghttp2_session_get_local_settings(session, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE) == GRPC_FIRST_WINDOW_BYTES;
    int32_t window = stream->widened ? GRPC_WINDOW_BYTES : GRPC_FIRST_WINDOW_BYTES / 2;
    nghttp2_submit_window_update(session, NGHTTP2_FLAG_NONE, stream->id, window - left);
    grpc_connection_wake(stream->connection);
}
