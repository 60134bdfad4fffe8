// Describes the TLS settings, which belong to Node or to the caller's `fetch`.
import { Rejected, Unavailable } from "./errors.js";
import { Failure, findCause } from "./failure.js";
import { loadNodeModule, readEnvironment } from "./platform.js";

const VARIABLE = "NODE_EXTRA_CA_CERTS";
const CERTIFICATE_CODES = /CERT|UNABLE_TO_VERIFY|INVALID_CA|INVALID_PURPOSE|UNKNOWN_CA/;

/**
 * Classifies an exception of `fetch`. Returns undefined unless a certificate or a TLS setting has caused it.
 * @param {string} url @param {unknown} thrown @param {boolean} isOwnFetch The caller has given the `fetch`.
 */
export function classifyTlsError(url, thrown, isOwnFetch) {
  const cause = findCause(thrown);
  // Only the stack identifies these errors: some, such as a wrong password of a PKCS #12 file, have no code.
  if (/\bcreateSecureContext\b/.test(cause?.stack)) {
    const owner = isOwnFetch ? "the option fetch" : "the global dispatcher";
    return new Failure(new Rejected("bad_certificate", `cannot load the TLS settings of ${owner}: ${cause.message}`), false);
  }
  if (!CERTIFICATE_CODES.test(cause?.code)) return undefined;
  const detail = `${url}: ${cause.message}; the certificate authorities come from ${describeAuthorities(isOwnFetch)}`;
  return new Failure(new Unavailable("bad_certificate", detail), false);
}

/** @param {boolean} isOwnFetch */
function describeAuthorities(isOwnFetch) {
  if (isOwnFetch) return "the option fetch";
  const file = readEnvironment(VARIABLE);
  if (!file) return `Node's store, since ${VARIABLE} is not set`;
  const fault = findLoadFault(file);
  return fault ? `Node's store, since it cannot load ${VARIABLE}=${file}: ${fault}` : `${VARIABLE}=${file} and Node's store`;
}

/**
 * Returns why Node has no authority from the file that the environment names, if so. Node itself only warns.
 * @param {string} file @returns {string | undefined}
 */
function findLoadFault(file) {
  if (loadNodeModule("node:tls")?.getCACertificates?.("extra").length !== 0) return undefined;
  try {
    loadNodeModule("node:fs").readFileSync(file);
  } catch (/** @type {any} */ error) {
    return error.message;
  }
  return "the file has no certificate, or the variable was set after Node had started";
}
