// The thread that thread-calls.test.ts calls.

import { notifyParent, serveCalls } from "./thread-calls.ts";

let kept: Uint8Array = new Uint8Array();
let release = (): void => {};

const handlers = {
  add: (a: number, b: number): number => a + b,
  keep(bytes: Uint8Array): void {
    kept = bytes;
  },
  giveBack: (): Uint8Array => kept,
  keptBytes: (): number => kept.length,
  hold: (): Promise<void> => new Promise((resolve) => (release = resolve)),
  release: (): void => release(),
  notify: (notice: unknown): void => notifyParent(notice),
  fail(): void {
    throw new Error("thrown");
  },
  reject: (): Promise<void> => Promise.reject(new Error("rejected")),
  unclonable: (): unknown => () => {},
  exit: (code: number): void => process.exit(code),
};

export type TestCalls = typeof handlers;

serveCalls<TestCalls, string>(handlers, {
  encodeError: (error, method) => `${method}: ${String(error)}`,
  transfer: (result) => (result instanceof Uint8Array ? [result.buffer as ArrayBuffer] : []),
});
