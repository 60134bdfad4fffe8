/**
 * Returns the result of a diagnostic, or `undefined` if it throws. It must neither stop the program nor change an outcome, although a
 * runtime may lack its interface, and an exception's getters may throw.
 * @template T @param {() => T} diagnostic
 */
export function tryDiagnostic(diagnostic) {
  try {
    return diagnostic();
  } catch {
    return undefined;
  }
}
