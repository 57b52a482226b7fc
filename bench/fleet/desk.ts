/** Drives desk-program.ts, which uses the SDK from inside a host. */
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Host } from "../../test/tools/hosts.ts";
import type { Step } from "./desk-program.ts";

const program = fileURLToPath(new URL("./desk-program.ts", import.meta.url));

/** Returns a function that runs one step and gives its figure. `env` names the cluster and the token. */
export function openDesk(
  host: Host,
  env: Readonly<Record<string, string>>,
): (step: Step) => Promise<number> {
  const said = host.startProgram(program, [], env);
  const { stdin, stdout } = said.child;
  if (!stdin || !stdout) throw new Error("the program has no pipes");
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  return async (step) => {
    stdin.write(`${step}\n`);
    const line = await lines.next();
    if (line.done) throw new Error(`the step ${step} failed:\n${said.stderr}`);
    return Number(line.value);
  };
}
