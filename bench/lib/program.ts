/** Calls the methods of an object that lives in a child process, one call at a time. The child exits with its parent. */
import { fork } from "node:child_process";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import type { ArgsOf, ResultOf } from "../../src/lib/thread-calls.ts";
import { endProcess } from "../../test/processes/tools.ts";

export interface Program<Methods> extends AsyncDisposable {
  readonly pid: number;
  call<K extends keyof Methods>(
    method: K,
    ...args: ArgsOf<Methods[K]>
  ): Promise<ResultOf<Methods[K]>>;
}

/** The root's tsx, whatever the current directory is. */
export const tsx = pathToFileURL(createRequire(import.meta.url).resolve("tsx")).href;

/** The longest call sends 250,000 jobs. */
const callMsMax = 300_000;

export function startProgram<Methods>(
  file: string,
  env: Readonly<Record<string, string>> = {},
): Program<Methods> {
  const execArgv = file.endsWith(".ts") ? ["--import", tsx] : [];
  const child = fork(file, { execArgv, env: { ...process.env, ...env } });
  return {
    pid: child.pid ?? 0,
    call: (method, ...args) =>
      new Promise((resolve, reject) => {
        const where = `in ${String(method)}`;
        const fail = () => reject(new Error(`${file} failed ${where}`));
        const timer = setTimeout(() => reject(new Error(`${file} hangs ${where}`)), callMsMax);
        timer.unref();
        child.once("exit", fail).once("message", (answer: { result: never }) => {
          clearTimeout(timer);
          child.off("exit", fail);
          resolve(answer.result);
        });
        child.send({ method, args }, (error) => error && fail());
      }),
    [Symbol.asyncDispose]: () => endProcess(child, "SIGKILL"),
  };
}

/** The child's side. An error ends the process, which prints it. */
export function serveParent(methods: Record<string, (...args: never) => unknown>): void {
  process.on("message", ({ method, args }: { method: string; args: never }) => {
    const answering = Promise.resolve(methods[method]?.apply(undefined, args));
    void answering.then((result) => process.send?.({ result }));
  });
  process.once("disconnect", () => process.exit(1));
}
