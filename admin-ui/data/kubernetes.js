// Recognizes the objects that kube-apiserver stores: protobuf after "k8s\0", JSON for custom resources, and encrypted
// values.

import { decodeUtf8, fromBase64, toByteString } from "./value.js";

/**
 * Returns the length-delimited fields of a message by number. Stops at the first error.
 * @param {Uint8Array} [bytes]
 */
function readFields(bytes = new Uint8Array()) {
    /** @type {Record<number, Uint8Array>} */
    const fields = {};
    let at = 0;
    const readVarint = () => {
        let value = 0;
        for (let scale = 1; at < bytes.length; scale *= 128) {
            value += (bytes[at] & 127) * scale;
            if (bytes[at++] < 128) break;
        }
        return value;
    };
    while (at < bytes.length) {
        const tag = readVarint();
        const size = readVarint(); // Or the value of a number.
        if (tag % 8 === 0) continue;
        if (tag % 8 !== 2 || !(at + size <= bytes.length)) break;
        fields[tag >> 3] ??= bytes.subarray(at, at + size);
        at += size;
    }
    return fields;
}

/**
 * @param {Record<number, Uint8Array>} fields
 * @param {number} number
 */
const readText = (fields, number) => (fields[number] && decodeUtf8(fields[number])) ?? "";

/**
 * The envelope has the type as field 1 and the object as field 2. An object's field 1 is its metadata.
 * @param {Uint8Array} bytes
 */
function readProtobuf(bytes) {
    const envelope = readFields(bytes.subarray(4));
    const [type, object] = [1, 2].map((number) => readFields(envelope[number]));
    const metadata = readFields(object[1]);
    const kind = readText(type, 2);
    return kind ? { kind, namespace: readText(metadata, 3), name: readText(metadata, 1) } : null;
}

/** @param {string} text */
function readJson(text) {
    try {
        const { kind, apiVersion, metadata: { namespace = "", name = "" } } = JSON.parse(text);
        const isValid = [kind, apiVersion, namespace, name].every((one) => typeof one === "string");
        return isValid ? { kind, namespace, name } : null;
    } catch {
        return null;
    }
}

/**
 * A key is /PREFIX/[GROUP/]RESOURCE/[NAMESPACE/]NAME. Only a group has dots.
 * @param {string} key
 */
function readKey(key) {
    const parts = key.split("/").slice(2);
    if (parts[0]?.includes(".")) parts.shift();
    return {
        kind: parts[0] === "secrets" ? "Secret" : (parts[0] ?? "Object"),
        namespace: parts.length > 2 ? parts.at(-2) : "",
        name: parts.at(-1) ?? key,
    };
}

/** @param {string} id */
const isKubernetesKey = (id) => /^\/(registry|kubernetes\.io|openshift\.io)\/[^/]+\/./s.test(id);

/**
 * Returns {kind, namespace, name}, or null. If the value is undefined, the key alone decides.
 * @param {string} id
 * @param {Value} [value]
 * @returns {?{kind: string, namespace: string, name: string}}
 */
export function describeObject(id, value) {
    if (!value) return isKubernetesKey(id) ? readKey(id) : null;
    const start = value.text ?? toByteString(value.bytes.subarray(0, 8));
    if (start.startsWith("k8s:enc:")) return readKey(id);
    if (start.startsWith("k8s\0") && value.bytes) return readProtobuf(value.bytes);
    return value.text?.includes('"apiVersion"') ? readJson(value.text) : null;
}

/**
 * The key counts too, so that a damaged Secret, or one in an unknown encoding, stays hidden.
 * @param {string} id
 * @param {Value} [value]
 */
export function isSecret(id, value) {
    return describeObject(id, value)?.kind === "Secret" || (isKubernetesKey(id) && readKey(id).kind === "Secret");
}

/**
 * Returns true if a command of `etcd` has the value of a Secret at any depth.
 * @param {unknown} command
 * @returns {boolean}
 */
export function hasSecret(command) {
    if (typeof command !== "object" || command === null) return false;
    const { key, value } = /** @type {Partial<EtcdPair>} */ (command);
    try {
        if (key && value && isSecret(fromBase64(key).text ?? "", fromBase64(value))) return true;
    } catch {
        // It is not base64.
    }
    return Object.values(command).some(hasSecret);
}
