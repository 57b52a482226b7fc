// Reads the trace context of the caller's active OpenTelemetry span.
//
// A producer has no dependencies, so this cannot import the API. It uses the global and the context key through which
// all copies of API version 1 cooperate.

import { formatTraceparent } from "../../protocol/headers/traceparent.ts";

interface Registered {
  readonly context?: { active(): { getValue(key: symbol): ActiveSpan | undefined } };
}

interface ActiveSpan {
  spanContext(): { readonly traceId: string; readonly spanId: string; readonly traceFlags: number };
}

const apiKey = Symbol.for("opentelemetry.js.api.1");
const spanKey = Symbol.for("OpenTelemetry Context Key SPAN");

export function activeTraceparent(): string | undefined {
  const api: Registered | undefined = Reflect.get(globalThis, apiKey);
  const span = api?.context?.active().getValue(spanKey)?.spanContext();
  // Without a tracer provider, a span has an id of zeros.
  if (!span || /^0+$/.test(span.traceId)) return undefined;
  return formatTraceparent({ ...span, flags: span.traceFlags });
}
