// Optional tracing through the OpenTelemetry API, which records nothing by itself. The user either registers
// a provider or, for masters and slots, names an exporter in the environment. The latter loads the SDK and
// one of the exporters below.
//
// - Without tracing, nothing is loaded, and the only cost is checking one global.
// - Tracing never stops a process or fails a request. A missing package and the first failed export are logged.

import type { Context, Span, SpanOptions } from "@opentelemetry/api";
import { createRequire } from "node:module";
import type { Log } from "./log.ts";

type Api = typeof import("@opentelemetry/api");
type Sdk = typeof import("@opentelemetry/sdk-trace-node");

const require = createRequire(import.meta.url);
/** The global in which every copy of API version 1 keeps its registrations. */
const registered = Symbol.for("opentelemetry.js.api.1");
/** Null if the API cannot be loaded. */
let loaded: Api | null | undefined;

/** Returns the API if a provider is registered in this process. */
export function tracing(): Api | undefined {
  if (!(registered in globalThis)) return undefined;
  try {
    if (loaded === undefined) loaded = require("@opentelemetry/api") as Api;
  } catch {
    // A bundled application may have its own copy and no node_modules. Its jobs must run anyway.
    loaded = null;
  }
  return loaded ?? undefined;
}

/** A context whose active span is that of another process. */
export function remoteContext(api: Api, parent: RemoteParent | undefined): Context {
  if (!parent) return api.ROOT_CONTEXT;
  const { traceId, spanId, flags: traceFlags } = parent;
  return api.trace.setSpanContext(api.ROOT_CONTEXT, {
    traceId,
    spanId,
    traceFlags,
    isRemote: true,
  });
}

export interface RemoteParent {
  readonly traceId: string;
  readonly spanId: string;
  readonly flags: number;
}

export function startSpan(api: Api, name: string, options: SpanOptions, parent: Context): Span {
  return api.trace.getTracer("skein").startSpan(name, options, parent);
}

/** Returns the span's context for other processes, or undefined if it is not valid. */
export function parentOf(api: Api, span: Span): RemoteParent | undefined {
  const context = span.spanContext();
  if (!api.isSpanContextValid(context)) return undefined;
  return { traceId: context.traceId, spanId: context.spanId, flags: context.traceFlags };
}

// ── exporting, if the environment enables it ──

export interface TraceExporter extends AsyncDisposable {
  /** Sends the buffered spans. Waits at most about a second. */
  flush(): Promise<void>;
}

const sdk = "@opentelemetry/sdk-trace-node";
const exporters = new Map([
  ["http/json", "@opentelemetry/exporter-trace-otlp-http"],
  ["http/protobuf", "@opentelemetry/exporter-trace-otlp-proto"],
]);
const flushMs = 1_000;
const nothing: TraceExporter = { flush: async () => {}, async [Symbol.asyncDispose]() {} };

type Environment = Readonly<Record<string, string | undefined>>;

/** Whether the standard OpenTelemetry variables enable exporting. */
export function wantsExport(env: Environment): boolean {
  // The specification makes this value case-insensitive.
  const disabled = env["OTEL_SDK_DISABLED"]?.trim().toLowerCase() === "true";
  if (disabled || env["OTEL_TRACES_EXPORTER"] === "none") return false;
  return [
    "OTEL_TRACES_EXPORTER",
    "OTEL_EXPORTER_OTLP_ENDPOINT",
    "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
  ].some((name) => (env[name] ?? "") !== "");
}

/** Registers an exporter if the environment enables one and no provider is registered yet. */
export function startExport(
  service: string,
  log: Log,
  env: Environment = process.env,
): TraceExporter {
  // The global also exists if a program has set only a logger or a meter provider.
  if (!wantsExport(env) || Reflect.get(globalThis, registered)?.trace) return nothing;
  if (!canExport(log, env)) return nothing;
  try {
    return load(service, log, env);
  } catch (error) {
    log.warn("failed to export traces", { error });
    return nothing;
  }
}

/** Checks that exporting can work, and logs why not. A parent process can check this for its children. */
export function canExport(
  log: Log,
  env: Environment = process.env,
  resolve: (name: string) => string = require.resolve,
): boolean {
  if (!wantsExport(env)) return false;
  const kind = env["OTEL_TRACES_EXPORTER"] ?? "";
  if (kind !== "" && kind !== "otlp") {
    log.warn(`trace export disabled: OTEL_TRACES_EXPORTER is "${kind}", only otlp is supported`);
    return false;
  }
  const { variable, protocol, exporter } = protocolOf(env);
  if (exporter === undefined) {
    const hint = "Specify the collector's HTTP port, usually 4318, and http/json or http/protobuf.";
    log.warn(`trace export disabled: ${variable} is "${protocol}", which is not supported`, {
      hint,
    });
    return false;
  }
  const missing = [sdk, exporter].filter((name) => !isThere(name, resolve));
  if (missing.length === 0) return true;
  const hint = `npm install ${missing.join(" ")} alongside skein, or unset OTEL_*`;
  log.warn(`trace export disabled: ${missing.join(" and ")} not installed`, { hint });
  return false;
}

function protocolOf(env: Environment) {
  const variables = ["OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"];
  const variable = variables.find((name) => (env[name] ?? "") !== "") ?? "";
  const protocol = env[variable]?.trim().toLowerCase() ?? "http/json";
  return { variable, protocol, exporter: exporters.get(protocol) };
}

function isThere(name: string, resolve: (name: string) => string): boolean {
  try {
    resolve(name);
    return true;
  } catch {
    return false;
  }
}

function load(service: string, log: Log, env: Environment): TraceExporter {
  const { NodeTracerProvider, BatchSpanProcessor } = require(sdk) as Sdk;
  const { OTLPTraceExporter } = require(
    protocolOf(env).exporter ?? "",
  ) as typeof import("@opentelemetry/exporter-trace-otlp-http");
  const delay = env["OTEL_BSP_SCHEDULE_DELAY"];
  const provider = new NodeTracerProvider({
    resource: toResource(resourceOf(service, env)),
    spanProcessors: [
      // A slot may be killed at any moment, so spans are sent promptly.
      new BatchSpanProcessor(loggingFirstFailure(new OTLPTraceExporter(), log), {
        scheduledDelayMillis: delay ? Number(delay) : flushMs,
      }),
    ],
  });
  provider.register();
  const within = (doing: Promise<void>) => {
    const late = new Promise<void>((resolve) => setTimeout(resolve, flushMs).unref());
    return Promise.race([doing.catch(() => {}), late]);
  };
  return {
    flush: () => within(provider.forceFlush()),
    [Symbol.asyncDispose]: () => within(provider.shutdown()),
  };
}

type SpanExporter = ConstructorParameters<Sdk["BatchSpanProcessor"]>[0];

/** The SDK reports failures only to a global handler, which is silent by default and belongs to the user's program. */
function loggingFirstFailure(exporter: SpanExporter, log: Log): SpanExporter {
  let hasLogged = false;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        if (result.error && !hasLogged) {
          hasLogged = true;
          const hint =
            "Check the collector's address. Some collectors need OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf.";
          log.warn("failed to export traces", { error: result.error, hint });
        }
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}

type Resource = NonNullable<
  NonNullable<ConstructorParameters<Sdk["NodeTracerProvider"]>[0]>["resource"]
>;

/** The resources package is only an indirect dependency, so it is resolved from the SDK's location. */
function toResource(attributes: Record<string, string>): Resource {
  const fromSdk = createRequire(require.resolve(sdk));
  const fromBase = createRequire(fromSdk.resolve("@opentelemetry/sdk-trace-base"));
  const resources = fromBase("@opentelemetry/resources") as {
    resourceFromAttributes: (attributes: Record<string, string>) => Resource;
  };
  return resources.resourceFromAttributes(attributes);
}

/** Returns the resource attributes. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES take precedence. */
export function resourceOf(service: string, env: Environment): Record<string, string> {
  const own = (env["OTEL_RESOURCE_ATTRIBUTES"] ?? "")
    .split(",")
    // A value may itself contain "=".
    .map((pair) => (/^([^=]*)=(.*)$/s.exec(pair) ?? []).slice(1).map((part) => part.trim()))
    .filter(([name, value]) => name && value)
    .map(([name = "", value = ""]) => [name, safeDecode(value)] as const);
  return {
    "service.name": service,
    "process.pid": String(process.pid),
    ...Object.fromEntries(own),
    ...(env["OTEL_SERVICE_NAME"] ? { "service.name": env["OTEL_SERVICE_NAME"] } : {}),
  };
}

function safeDecode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
