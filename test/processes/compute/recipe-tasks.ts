// A flow whose environment has a file that only the submitter can read.

import { defineCommand, defineTask, type Task } from "skein";

export const greet: Task<unknown, { readonly stdout: string }> = defineCommand({
  name: "greet",
  argv: ["sh", "-c", "cat $SKEIN_LAYERS/greeting 2> /dev/null || echo none"],
});

export const family: Task<number, string[]> = defineTask({
  name: "family",
  environment: {
    prepare: "test -f package.json; echo parent > greeting",
    prepareIn: "package.json",
  },
  run: async (depth: number, { skein }): Promise<string[]> => {
    if (depth > 0) return skein.run(family, depth - 1);
    const environments = [undefined, {}, { prepare: "echo own > greeting" }];
    const results = await Promise.all(
      environments.map((environment) => skein.run(greet, null, { environment })),
    );
    return results.map(({ stdout }) => stdout.trim());
  },
});
