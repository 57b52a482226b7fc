/** Compares Skein's figures of CPU time and memory with those of GNU time, for the same run. */
import type { Row } from "../rows.ts";
import { ratioOf, startWorld } from "./world.ts";

const spin = "1 while (times)[0] + (times)[1] < 2";
/** Each computes for 2 s. Samples alone would miss the short peak. */
const programs = {
  "steady memory": `my $text = 'x'; $text x= 300e6; ${spin}`,
  "a short peak": `my $text = 'x'; $text x= 300e6; undef $text; ${spin}`,
  "a peak just before the exit": `${spin}; my $text = 'x'; $text x= 300e6`,
};
const goal = { from: 0.9, atMost: 1.1 };

export async function measuredUse(rounds: number): Promise<Row[]> {
  await using world = await startWorld();
  await using skein = await world.cluster.connect();
  const cpu: [number, number][] = [];
  const rows: Row[] = [];
  for (const [name, program] of Object.entries(programs)) {
    const peaks: [number, number][] = [];
    const timed = ["/usr/bin/time", "-o", `${world.dir}/time`, "-f", "%U %S %M"];
    const code = { kind: "command" as const, argv: [...timed, "perl", "-e", program] };
    for (let round = 0; round < rounds; round++) {
      const { id } = await skein.client.submit({ spec: { task: "time", code }, inputs: [0] });
      await skein.client.job(id, { waitMs: 60_000 });
      const { cpuMs, peakBytes } = (await skein.client.task(id, 0)).attempts.at(-1)?.use ?? {};
      const { stdout } = await world.type("cat time; rm time");
      const [user = 0, system = 0, kib] = stdout.split(" ").map(Number);
      if (!cpuMs || !peakBytes || !kib) throw new Error(`A figure is missing for ${name}.`);
      cpu.push([cpuMs / 1_000, user + system]);
      peaks.push([peakBytes / 2 ** 20, kib / 2 ** 10]);
    }
    rows.push({ what: `measured memory ÷ GNU time, with ${name}`, goal, ...ratioOf(peaks, "MiB") });
  }
  return [{ what: "measured CPU time ÷ GNU time", goal, ...ratioOf(cpu) }, ...rows];
}
