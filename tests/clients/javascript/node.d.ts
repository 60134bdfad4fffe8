// The parts of Node that api/javascript/src/machine uses. Not every build of Node comes with type declarations.
interface Buffer extends Uint8Array {
  subarray(start?: number, end?: number): Buffer;
  toString(encoding?: "utf8" | "utf16le", start?: number, end?: number): string;
  write(text: string, offset: number, encoding: "utf8" | "utf16le"): number;
  readUInt32LE(offset: number): number;
  writeUInt32LE(value: number, offset: number): number;
  readBigUInt64BE(offset: number): bigint;
}
declare const Buffer: {
  alloc(size: number): Buffer;
  allocUnsafeSlow(size: number): Buffer;
  byteLength(text: string): number;
  concat(parts: Buffer[], size?: number): Buffer;
  from(data: string | Uint8Array): Buffer;
};

interface StandardStream {
  write(data: string | Uint8Array, ...rest: any[]): boolean;
  _handle?: { setBlocking(blocking: boolean): void };
}
declare const process: {
  argv: string[];
  stdin: StandardStream;
  stdout: StandardStream;
  exit(code: number): never;
  on(signal: string, listener: () => void): void;
};

interface ErrorConstructor {
  prepareStackTrace?: (error: Error, sites: { getFileName(): string | null }[]) => unknown;
  stackTraceLimit: number;
}

declare module "node:crypto" {
  interface Hash {
    update(text: string): Hash;
    digest(): Buffer;
    digest(encoding: "hex"): string;
  }
  const webcrypto: Crypto;
  function createHash(algorithm: string): Hash;
}
declare module "node:fs" {
  function fstatSync(fd: number): { isFIFO(): boolean };
  function readFileSync(path: string, encoding: "utf8"): string;
  function readSync(fd: number, buffer: Buffer, offset: number, length: number, position: null): number;
  function writeSync(fd: number, buffer: Buffer, offset: number): number;
}
declare module "node:module" {
  function createRequire(url: string): { (name: string): any; cache: object; resolve(name: string): string };
}
declare module "node:path" {
  function dirname(path: string): string;
  function relative(from: string, to: string): string;
}
declare module "node:tty" {
  function isatty(fd: number): boolean;
}
declare module "node:url" {
  function fileURLToPath(url: string | URL): string;
}
declare module "node:util" {
  function inspect(value: unknown): string;
}
