import { once } from "node:events";
import { createServer } from "node:http";
import { afterEach, expect, onTestFailed, test, vi } from "vitest";
import { Collector } from "./collector.ts";
import { ProcessCluster, until } from "./process-cluster.ts";
import { printed, traced } from "./traced-tasks.ts";

const traceId = "0af7651916cd43dd8448eb211c80319c";
const clientSpan = "b7ad6b7169203331";
const traceparent = `00-${traceId}-${clientSpan}-01`;

afterEach(() => void vi.unstubAllEnvs());

test("a traced submit is one trace: submit, queued, attempt, and what the task's code traces", async () => {
  await using collector = await Collector.start();
  await using cluster = await ProcessCluster.start({
    workers: 1,
    env: () => ({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, TRACEPARENT: "" }),
  });
  onTestFailed(() => console.log(cluster.stderr, collector.spans));
  // Act as a client that was started inside a trace, for example by a CI system.
  vi.stubEnv("TRACEPARENT", traceparent);
  await using skein = await cluster.connect();

  const handed = await skein.run(traced, false);
  await expect(skein.run(traced, true)).rejects.toThrow("as asked");
  const { stdout } = await skein.run(printed, null);
  await until(() => collector.named("user work").length === 2);
  await until(() => collector.named("skein.attempt").length === 3);
  await until(() => collector.named("skein.queued").length === 3);
  await until(() => collector.named("skein.submit").length === 3);

  const submits = collector.named("skein.submit");
  expect(submits.map((span) => [span.traceId, span.parentSpanId, span.service])).toEqual(
    submits.map(() => [traceId, clientSpan, "skein-master"]),
  );
  const parents = submits.map(({ spanId }) => spanId).toSorted();
  for (const name of ["skein.queued", "skein.attempt"]) {
    const spans = collector.named(name);
    expect(spans.map(({ parentSpanId = "" }) => parentSpanId).toSorted()).toEqual(parents);
    for (const span of spans) {
      expect(BigInt(span.endTimeUnixNano)).toBeGreaterThanOrEqual(BigInt(span.startTimeUnixNano));
    }
  }
  const attempts = collector.named("skein.attempt");
  const own = (span: string) => `00-${traceId}-${span}-01`;
  expect(attempts.map(({ spanId }) => own(spanId))).toContain(handed);
  expect(attempts.map(({ spanId }) => own(spanId))).toContain(stdout);
  expect(attempts.filter(({ status }) => status.code === 2)).toHaveLength(1);
  const attemptIds = attempts.map(({ spanId }) => spanId);
  for (const { parentSpanId = "", service } of collector.named("user work")) {
    expect(attemptIds).toContain(parentSpanId);
    expect(service).toBe("skein-slot");
  }
});

test("the master sends protobuf if asked to, and logs only the first export that fails", async () => {
  const types: (string | undefined)[] = [];
  await using collector = createServer((request, response) => {
    types.push(request.headers["content-type"]);
    response.writeHead(415).end();
  });
  await once(collector.listen(0, "127.0.0.1"), "listening");
  await using cluster = await ProcessCluster.start({
    workers: 1,
    env: () => ({
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.address().port}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf",
    }),
  });
  await using skein = await cluster.connect();
  vi.stubEnv("TRACEPARENT", traceparent);
  await until(async () => {
    await skein.run(traced, false);
    return types.length > 4 && cluster.stderr.includes("failed to export traces");
  });
  expect(new Set(types)).toEqual(new Set(["application/x-protobuf"]));
  expect(cluster.stderr.match(/failed to export traces/g)).toHaveLength(1);
});

test("without an exporter a traced submit hands its context on, and nothing is said about it", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  vi.stubEnv("TRACEPARENT", traceparent);
  await using skein = await cluster.connect();
  expect(await skein.run(traced, false)).toBe(traceparent);
  expect(cluster.stderr).not.toContain("traces");
});
