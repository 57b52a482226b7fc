import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { isLinux } from "../../lib/platform.ts";
import { CommandOutput } from "./command-output.ts";

test.skipIf(!isLinux)(
  "the output of a command that a real-time signal kills is not complete (only on Linux)",
  async () => {
    using output = new CommandOutput(["sh", "-c", "echo half; kill -40 $$"], process.env);
    await expect(text(output)).rejects.toThrow("sh was killed by SIG40, so nothing was stored.");
  },
);
