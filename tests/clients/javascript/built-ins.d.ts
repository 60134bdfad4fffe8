// The parts of JavaScript that api/javascript uses, and that Debian's TypeScript does not declare.
interface JSON {
  parse(text: string, reviver: (name: string, value: any, context: { source: string }) => unknown): any;
  rawJSON(text: string): object;
}

interface Uint8Array {
  toHex(): string;
}
