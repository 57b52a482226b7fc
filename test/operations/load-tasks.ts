// Tasks that put a cluster under load in the operations tests.
import { constants, existsSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

/** Writes its process id into the file `gate`, and waits until that file is gone. */
export const gatedSquare = defineTask({
  name: "gated-square",
  run: async ({ n, gate }: { n: number; gate: string | null }) => {
    if (gate === null) return n * n;
    // The write must fail once the gate is gone, instead of creating it again.
    const flag = constants.O_WRONLY | constants.O_APPEND;
    await appendFile(gate, `${process.pid}\n`, { flag }).catch(() => {});
    while (existsSync(gate)) await sleep(20);
    return n * n;
  },
});

const kept: number[][] = [];

/** Leaves 24 MB on the heap of its slot. */
export const leak = defineTask({
  name: "leak",
  run: (n: number) => {
    const numbers = [0.5];
    numbers.length = 3_000_000;
    kept.push(numbers.fill(n + 0.5));
    return n;
  },
});
