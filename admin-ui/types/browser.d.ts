// Features of browsers that TypeScript 4.8, the version of Debian 12, does not declare.

interface Array<T> {
    findLast(predicate: (value: T, index: number) => unknown): T | undefined;
    findLastIndex(predicate: (value: T, index: number) => unknown): number;
    toSorted(compare?: (a: T, b: T) => number): T[];
    toSpliced(start: number, count: number, ...items: T[]): T[];
}

interface MapConstructor {
    groupBy<K, T>(items: Iterable<T>, findKey: (item: T) => K): Map<K, T[]>;
}

interface String {
    isWellFormed(): boolean;
    toWellFormed(): string;
}

interface Uint8Array {
    toBase64(): string;
    toHex(): string;
}

interface Uint8ArrayConstructor {
    fromBase64(base64: string): Uint8Array;
}

interface Element {
    ariaInvalid: string | null;
    checkVisibility(): boolean;
}

/** The type of the global AbortSignal, which a declaration cannot extend. */
type AbortSignalClass = typeof AbortSignal & {
    any?(signals: AbortSignal[]): AbortSignal;
    timeout?(milliseconds: number): AbortSignal;
};
