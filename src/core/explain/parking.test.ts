import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { shortId } from "../../text/format.ts";
import { enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { HostedCluster } from "../hosted/hosted.fixture.ts";
import type { Job } from "../state.ts";
import { explain } from "./explain.ts";
import { outlook } from "./outlook.ts";

const parked = endReasons.parked.code;

function open() {
  const cluster = new HostedCluster();
  const why = (job: Job) => ({
    ...explain(cluster.state, job, 0, cluster.time),
    ...outlook(cluster.state, job, 0, cluster.time),
  });
  return { cluster, why };
}

test("a parked task says so, and has a release instead of a forecast", () => {
  const { cluster, why } = open();
  cluster.host({}, manifestOf(["order"], "v8"));
  const job = enqueue(cluster, "order");
  cluster.end(job, parked);
  expect(why(job)).toMatchObject({
    verdict: expect.stringContaining("it is parked"),
    reasons: [{ rule: "parked" }],
    forecast: null,
    change: [{ kind: "release", job: job.id }],
  });
});

test("a task that waits for its children names the parked job among their descendants", () => {
  const { cluster, why } = open();
  cluster.join("w1", { cpu: 8_000 });
  const root = cluster.submit();
  const child = cluster.child(root, { waits: true });
  const grandchild = cluster.child(child, { waits: true });
  expect(why(root).verdict).not.toContain("parked");
  cluster.end(grandchild, parked);
  const named = `${shortId(grandchild.id)} (${grandchild.spec.task}) is parked`;
  expect(why(child).verdict).toContain(`Its child ${named}`);
  expect(why(root).verdict).toContain(`Its descendant ${named}`);
  cluster.cancel(grandchild);
  expect(why(root).verdict).not.toContain("parked");
});
