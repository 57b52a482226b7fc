import { expect, test } from "vitest";
import { command, ServiceCluster } from "./services.fixture.ts";

const everywhere = "0.0.0.0:20417";

function hosting() {
  const cluster = new ServiceCluster();
  cluster.host("a");
  return cluster;
}

test.for([[[]], [[{ host: "", path: "/api" }]]])(
  "with the routes %j, an exposed replica fails its deploy, and the current version stays",
  ([routes]) => {
    const cluster = hosting();
    cluster.serve(1, { routes });
    cluster.set({ code: command("v2") });
    cluster.say(cluster.replica(2, 0), "ready", [], everywhere);
    expect(cluster.summary()).toBe("v1/0 ready a, v2/0 stopping a");
    expect(cluster.outcome(2)).toMatch(/^start_failed: .*0\.0\.0\.0:20417.*Bind it to 127/);
    cluster.settle();
    expect(cluster.summary()).toBe("v1/0 ready a");
  },
);

test("a public service may listen anywhere", () => {
  const cluster = hosting();
  cluster.set({ code: command("v1"), routes: [{ host: "shop.example", path: "/" }] });
  cluster.say(cluster.replica(1, 0), "ready", [], everywhere);
  expect(cluster.outcome(1)).toBe("done");
});

test("a current version that opens a port later is stopped, says why, and can be deployed again", () => {
  const cluster = hosting();
  cluster.serve(2);
  cluster.say(cluster.replica(1, 0), "ready", [], everywhere);
  cluster.settle();
  expect(cluster.summary()).toBe("");
  expect(cluster.explained().verdict).toMatch(/no working version.*0\.0\.0\.0:20417/);
  cluster.serve(2);
  expect(cluster.outcome(2)).toBe("done");
});

test("a version that was deployed before level 12 keeps running", () => {
  const cluster = hosting();
  cluster.state.featureLevel = 11;
  cluster.serve(1);
  cluster.state.featureLevel = 12;
  cluster.say(cluster.replica(1, 0), "ready", [], everywhere);
  expect(cluster.summary()).toBe("v1/0 ready a");
});
