// Bytes, and the values of keys.

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const control = /[\0-\x08\x0b\x0e-\x1a\x1c-\x1f]/;

/** @param {string} text */
export const encodeUtf8 = (text) => new TextEncoder().encode(text);

/** @param {Uint8Array} bytes */
export function decodeUtf8(bytes) {
    try {
        return utf8.decode(bytes);
    } catch {
        return null;
    }
}

/**
 * Returns a string with one character for each byte.
 * @param {Uint8Array} bytes
 */
export function toByteString(bytes) {
    let text = "";
    for (let at = 0; at < bytes.length; at += 4096) text += String.fromCharCode.apply(null, bytes.subarray(at, at + 4096));
    return text;
}

/** @param {string} text */
export const fromByteString = (text) => new Uint8Array(text.length).map((zero, at) => text.charCodeAt(at));
/** @param {Uint8Array} bytes */
export const toHex = (bytes) => bytes.toHex().replace(/..(?=.)/g, "$& ");

/**
 * @param {Uint8Array} bytes
 * @returns {Value}
 */
export const fromBytes = (bytes) => ({ text: decodeUtf8(bytes), isJson: false, bytes });
/** @param {string} [base64] */
export const fromBase64 = (base64 = "") =>
    fromBytes(Uint8Array.fromBase64(base64.replaceAll("-", "+").replaceAll("_", "/")));

/**
 * A string with a lone surrogate stays JSON, because it has no UTF-8 form.
 * @param {string} json
 * @returns {Value}
 */
export function fromJson(json) {
    const text = json.startsWith('"') ? JSON.parse(json) : null;
    return text?.isWellFormed() ? { text, isJson: false, json } : { text: json, isJson: true };
}

/** @param {Value} value */
export const toBytes = (value) => value.bytes ?? encodeUtf8(value.text);
/** @param {Value} value */
export const toBase64 = (value) => toBytes(value).toBase64();
/** @param {Value} value */
export const toJson = (value) => (value.isJson ? value.text : (value.json ?? JSON.stringify(value.text)));
/**
 * JSON has line breaks only between tokens, where a space means the same.
 * @param {string} json
 */
export const toOneLine = (json) => json.replace(/[\r\n]/g, " ");

/**
 * Protobuf can be valid UTF-8, so control characters count too.
 * @param {Value} value
 */
export const isBinary = (value) => value.text === null || (value.bytes !== undefined && control.test(value.text));
