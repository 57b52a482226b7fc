import { expect, it } from "vitest";
import { dataCluster } from "../../../../core/data/data-cluster.fixture.ts";
import { limits } from "../../../../protocol/limits.ts";
import { noteText } from "./timeline-text.ts";

function rowOf({ effects }: ReturnType<typeof dataCluster>) {
  const [note] = effects.flatMap((effect) => (effect.kind === "note" ? [effect.note] : []));
  return note && noteText(note, { id: "", queue: "" });
}

it("the timeline tells the life of a name, and says who acted once users are told apart", () => {
  const cluster = dataCluster();
  cluster.keep("genome");
  expect(rowOf(cluster)?.text).toBe('A value was stored under the name "genome"');
  cluster.state.pin = "pin";
  cluster.keep("genome", [], { forMs: 60_000 });
  expect(rowOf(cluster)).toMatchObject({
    text: 'The value stored under the name "genome" was replaced by ana, until 2023-11-14 22:14 UTC',
    by: "ana",
  });
  cluster.wait(60_000);
  expect(rowOf(cluster)?.text).toBe('The name "genome" has expired');
});

it("the timeline of a job says why its results were freed, also after it has retired", () => {
  const cluster = dataCluster(2);
  const [one, two] = [cluster.submit(), cluster.submit()];
  for (const job of [one, two]) cluster.end(job, 0, { makes: job.number });
  cluster.wait(limits.finishedMs + 1);
  cluster.state.pin = "pin";
  cluster.ask({ kind: "freeResults", job: one.number, id: one.id, actor: { name: "ana" } });
  const text = `The stored inputs and results of job ${one.id} were freed by ana`;
  expect(rowOf(cluster)).toMatchObject({ text, job: one.id, by: "ana" });
  cluster.ask({ kind: "freeOldResults", bytes: 1 });
  expect(rowOf(cluster)).toMatchObject({ level: "warn", job: two.id });
  expect(rowOf(cluster)?.text).toContain("because the workers' disks were full");
});
