/** Drives desk-program.ts, which uses the SDK from inside a host or with another version of Skein. */
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Said } from "../test/faults/tools.ts";
import type { Host } from "../test/tools/hosts.ts";
import type { Step } from "./desk-program.ts";

/** Runs one step and gives its figure. */
export type Desk = (step: Step, count?: number) => Promise<number>;

export const deskProgram = fileURLToPath(new URL("./desk-program.ts", import.meta.url));

/** `env` names the cluster and the token. */
export function openDesk(host: Host, env: Readonly<Record<string, string>>): Desk {
  return deskOf(host.startProgram(deskProgram, [], env));
}

export function deskOf(program: Said): Desk {
  const { stdin, stdout } = program.child;
  if (!stdin || !stdout) throw new Error("the program has no pipes");
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  return async (step, count = 1) => {
    stdin.write(`${step} ${count}\n`);
    const line = await lines.next();
    if (line.done) throw new Error(`the step ${step} failed:\n${program.stderr}`);
    return Number(line.value);
  };
}
