import { expect, test } from "vitest";
import { endReasons, prepareLabel } from "../../protocol/model.ts";
import { jobOf } from "./replicas.ts";
import { command, ServiceCluster } from "./services.fixture.ts";

const file = { name: "package.json", hash: "c".repeat(64), size: 2, encoding: "bytes" } as const;
const tools = { "tool.npm": "on" };
const labels = { ...tools, [prepareLabel.name]: prepareLabel.value };
const built = (letter: string) => ({
  code: command("v1"),
  environment: { layers: [{ name: "npm", files: [file], hash: letter.repeat(64) }] },
  tools,
});

function begin(...workers: string[]) {
  const cluster = new ServiceCluster();
  for (const id of workers) cluster.host(id, 16, { labels });
  cluster.serve(1, built("a"));
  return cluster;
}

test("an environment with its labels and files stays with other settings, and goes with its code", () => {
  const cluster = begin("a");
  const newest = () =>
    cluster
      .service()
      .record.versions.map((one) => jobOf(cluster.state, one))
      .at(-1);
  expect(cluster.set(built("a"))).toMatchObject({ changed: false });
  cluster.set({ needs: { required: { zone: "x" } } });
  expect(newest()?.spec.needs.required).toEqual({ ...labels, zone: "x" });
  expect(newest()?.payloads.has(file.hash)).toBe(true);
  cluster.set({ code: command("v1") });
  expect(newest()?.spec.needs.required).toEqual({ zone: "x" });
  expect(newest()?.spec.environment).toBeUndefined();
});

test("a deploy fails when each worker has failed to build it, and the old version serves on", () => {
  const cluster = begin("a", "b");
  cluster.set(built("b"));
  const error = { message: "npm: exit code 1", tail: "404 nextt\nSee the log\n" };
  const fail = () => {
    const replica = cluster.replica(2, 0);
    cluster.end(replica, endReasons.noEnvironment.code, error);
    return replica.worker?.info.id;
  };
  const first = fail();
  expect(cluster.outcome(2)).toBe("pending");
  expect(fail()).not.toBe(first);
  expect(cluster.outcome(2)).toBe(
    "start_failed: web v2 did not start: its environment could not be built (npm: exit code 1 | 404 nextt | See the log). v1 is still running.",
  );
});
