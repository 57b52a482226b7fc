/** `npm run bench -- jobs --cpu [--only stream] [--seconds 3] [--warm 2] [--profile DIR]` */
import { parseArgs } from "node:util";
import { measureCpu } from "./cpu.ts";
import { shapes, type Shape } from "./shapes.ts";

export async function runJobs(args: readonly string[]): Promise<void> {
  const text = (value: string) => ({ type: "string", default: value }) as const;
  const { values } = parseArgs({
    args: [...args],
    options: {
      cpu: { type: "boolean" },
      only: text("stream"),
      seconds: text("3"),
      warm: text("2"),
      profile: { type: "string" },
    },
  });
  const all = new Map<string, Shape>(Object.entries(shapes));
  all.set("delayed", { what: "", work: "delayed", callers: 64 });
  for (const name of values.only.split(",")) {
    const shape = all.get(name);
    if (!shape) throw new Error(`--only takes ${[...all.keys()].join(", ")}, not "${name}".`);
    const times = { seconds: Number(values.seconds), warmSeconds: Number(values.warm) };
    console.log(await measureCpu(name, shape, { ...times, profile: values.profile }));
  }
}
