import { expect, test } from "vitest";
import { createLog } from "./log.ts";
import { canExport, resourceOf, startExport, tracing, wantsExport } from "./tracing.ts";

function logged() {
  const lines: string[] = [];
  return { lines, log: createLog({ write: (line) => void lines.push(line) }) };
}

test("nobody traces, and nothing is loaded, unless somebody asked for it", async () => {
  const { lines, log } = logged();
  await using _exporting = startExport("t", log, {});
  expect(tracing()).toBe(undefined);
  expect(lines).toEqual([]);
});

test.each([
  [{}, false],
  [{ OTEL_TRACES_EXPORTER: "otlp" }, true],
  [{ OTEL_TRACES_EXPORTER: "none", OTEL_EXPORTER_OTLP_ENDPOINT: "http://c:4318" }, false],
  [{ OTEL_EXPORTER_OTLP_ENDPOINT: "http://c:4318" }, true],
  [{ OTEL_EXPORTER_OTLP_ENDPOINT: "" }, false],
  [{ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://c:4318/v1/traces" }, true],
  [{ OTEL_SDK_DISABLED: "TRUE", OTEL_EXPORTER_OTLP_ENDPOINT: "http://c:4318" }, false],
  [{ OTEL_SDK_DISABLED: "true", OTEL_EXPORTER_OTLP_ENDPOINT: "http://c:4318" }, false],
])("%o asks for export: %s", (env, wanted) => {
  expect(wantsExport(env)).toBe(wanted);
});

test("a package that is not installed is one warning with what to do", () => {
  const { lines, log } = logged();
  const env = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://c:4318" };
  const resolve = (name: string) => {
    if (name.includes("exporter")) throw new Error("not found");
    return name;
  };
  expect(canExport(log, env, resolve)).toBe(false);
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain("@opentelemetry/exporter-trace-otlp-http not installed");
  expect(lines[0]).toContain("npm install @opentelemetry/exporter-trace-otlp-http");
  expect(canExport(log, env, (name) => name)).toBe(true);
});

test("an exporter that is not known here is one warning", () => {
  const { lines, log } = logged();
  expect(canExport(log, { OTEL_TRACES_EXPORTER: "zipkin" })).toBe(false);
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain("zipkin");
});

test("a protocol that is not spoken here is one warning, and nothing is sent", () => {
  const { lines, log } = logged();
  const env = { OTEL_TRACES_EXPORTER: "otlp", OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" };
  expect(canExport(log, env, (name) => name)).toBe(false);
  expect(lines[0]).toContain('OTEL_EXPORTER_OTLP_PROTOCOL is \\"grpc\\"');
  const own = { ...env, OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "http/json" };
  expect(canExport(log, own, (name) => name)).toBe(true);
});

test("protobuf needs its own exporter", () => {
  const { lines, log } = logged();
  const env = { OTEL_TRACES_EXPORTER: "otlp", OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf" };
  const resolve = (name: string) => {
    if (name.endsWith("-proto")) throw new Error("not found");
    return name;
  };
  expect(canExport(log, env, resolve)).toBe(false);
  expect(lines[0]).toContain("npm install @opentelemetry/exporter-trace-otlp-proto");
});

test("a resource's value may hold the sign that stands before it", () => {
  const env = { OTEL_RESOURCE_ATTRIBUTES: "token=YWJj==, team = a%20b,none" };
  expect(resourceOf("t", env)).toMatchObject({ token: "YWJj==", team: "a b" });
  expect(resourceOf("t", env)).not.toHaveProperty("none");
});
