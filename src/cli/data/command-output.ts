// The stdout of a local command, as a stream that ends only if the command succeeds, and otherwise throws.

import { asError } from "../../lib/as-error.ts";
import { type Child, startCommand } from "../../lib/commands/start-command.ts";
import { invocationOf } from "../../lib/platform/programs.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Io } from "../process/io.ts";

export class CommandOutput implements AsyncIterable<Uint8Array>, Disposable {
  readonly #words: readonly string[];
  readonly #env: Io["env"];
  #child: Child | undefined;

  constructor(words: readonly string[], env: Io["env"]) {
    this.#words = words;
    this.#env = env;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const [program = "", ...words] = this.#words;
    const context = { env: this.#env, cwd: "." };
    const { file, args, ...more } = invocationOf(program, words, context);
    const stdio = ["inherit", "pipe", "inherit"] as const;
    const child = startCommand(file, args, { ...more, ...context, stdio });
    this.#child = child;
    const failure = new Promise<string | undefined>((resolve) => {
      child.on("error", (error) => resolve(`could not be started (${asError(error).message})`));
      child.on("exit", (code, signal) => {
        if (code === 0) resolve(undefined);
        else resolve(signal ? `was killed by ${signal}` : `exited with code ${code}`);
      });
    });
    yield* child.stdout ?? [];
    const why = await failure;
    if (why === undefined) return;
    throw new SkeinError("invalid", `${shellWord(program)} ${why}, so nothing was stored.`, {
      hint: "Fix the command and retry.",
    });
  }

  /** Stops a command whose output nobody reads. */
  [Symbol.dispose](): void {
    this.#child?.stdout?.destroy();
    this.#child?.kill();
  }
}
