// GET /v1/openapi.json: the OpenAPI 3.1 document, generated from the schemas that validate requests.

import { z } from "zod";
import { errorKinds } from "../../../protocol/errors.ts";
import { clientKeyPrefix } from "../../../protocol/headers/own-headers.ts";
import { isPointInTimeRoute, type MomentRoute } from "../../../protocol/point-in-time/as-of.ts";
import { absentFields } from "../../../protocol/point-in-time/historical-views.ts";
import { asOfSchema, pointInTimeQuery } from "../../../protocol/point-in-time/when-field.ts";
import type { Route } from "../../../protocol/route.ts";
import { readQuery, routes, type RouteName } from "../../../protocol/routes.ts";
import { partyLabels } from "../../access/bearer.ts";
import { hasReceipts } from "./bind.ts";
import { JsonText, type Handler } from "./handler.ts";
import { problemType } from "./problems.ts";
import { partialStatus } from "./rejections.ts";

type Json = Readonly<Record<string, unknown>>;

/** Creates the handler. The document is generated on the first request. */
export function handleOpenapi(version: string): Handler<"openapi"> {
  let document: JsonText | undefined;
  return async () => (document ??= new JsonText(JSON.stringify(openApi(version))));
}

export function openApi(version: string): Json {
  const paths: Record<string, Record<string, unknown>> = {};
  // The cast is safe: the table's keys are the route names.
  for (const name of Object.keys(routes) as RouteName[]) {
    const route: Route = routes[name];
    const path = route.path.replace(/\/:([a-z]+)/g, "/{$1}");
    const operations = (paths[path] ??= {});
    operations[route.method.toLowerCase()] = operation(name, route);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Skein",
      version,
      description: "The HTTP API of a Skein master. Errors are problem documents (RFC 9457).",
    },
    security: [{ token: [] }],
    paths,
    components: {
      securitySchemes: { token: { type: "http", scheme: "bearer" } },
      schemas: { Problem: problemSchema },
    },
  };
}

function operation(name: RouteName, route: Route): Json {
  return {
    operationId: name,
    summary: route.summary,
    description: whoMay(route),
    // OpenAPI 3.1 allows roles here. One entry of the list is enough.
    security: route.may.map((role) => ({ token: [role] })),
    parameters: [
      ...parametersIn("path", route.params),
      ...parametersIn("query", route.query, listTexts),
      ...(route.method === "GET" ? parametersIn("query", readQuery, readTexts) : []),
      ...(isPointInTimeRoute(name)
        ? parametersIn("query", pointInTimeQuery, { at: atText(name) })
        : []),
      ...headersOf(name, route),
    ],
    ...requestBody(route),
    responses: {
      [route.status ?? 200]: answerOf(route, isPointInTimeRoute(name)),
      ...(route.isBatch && {
        [partialStatus]: { ...answerOf(route, false), description: "Some jobs were rejected" },
      }),
      ...(name === "payload" ? { 206: { description: "The requested range" } } : {}),
      ...(hasTag(route)
        ? { 304: { description: "The ETag in If-None-Match is still current" } }
        : {}),
      default: {
        description: "A problem",
        content: { [problemType]: { schema: { $ref: "#/components/schemas/Problem" } } },
      },
    },
  };
}

function whoMay({ may, only }: Route): string {
  const who = `Allowed for: ${may.map((party) => partyLabels[party]).join(", ")}.`;
  const isScoped = may.includes("app") || may.includes("scopedPass");
  const scope = isScoped && "An app and its task tokens can access only what belongs to that app.";
  return [who, only, scope].filter(Boolean).join(" ");
}

const listTexts: Readonly<Record<string, string>> = {
  filter:
    "Space-separated terms, all of which must match: state:failed,cancelled !queue:night created>2h",
  fields: "Comma-separated names of the item fields to return. Defaults to all.",
  cursor: "The nextCursor of the previous page, with the same query.",
  limit: "The maximum number of items.",
  wait: "The maximum time to wait, in milliseconds.",
  waited:
    "Also report what the task waited for before its last attempt started. Durations are estimates.",
};

function atText(name: MomentRoute): string {
  const absent = absentFields[name].join(", ");
  return (
    "Return the state as of this point in time: a timestamp such as 2026-11-17T14:03:00Z, or the id of an event. " +
    `The response has the field asOf and the header Skein-At${absent === "" ? "" : `, and omits ${absent}`}.`
  );
}

const readTexts: Readonly<Record<string, string>> = {
  atLeast:
    "Wait up to 5 s until this master has applied this batch (the Skein-Index of an earlier response). " +
    "Otherwise the response is 503 stalled.",
  strong:
    "Only the leader responds, after the journal confirms that it is still the leader. Others return 503 not_leading.",
};

function parametersIn(
  location: "path" | "query",
  schema: z.ZodType | undefined,
  texts: Readonly<Record<string, string>> = {},
): Json[] {
  if (!(schema instanceof z.ZodObject)) return [];
  return Object.entries(schema.shape).map(([name, field]) => ({
    name,
    in: location,
    required: location === "path" || !field.safeParse(undefined).success,
    ...(texts[name] === undefined ? {} : { description: texts[name] }),
    schema: parameterSchema(field as z.ZodType),
  }));
}

function hasTag({ method, answer }: Route): boolean {
  return method === "GET" && answer !== undefined;
}

/** Prefers the parsed type, such as a number. Falls back to the input type if a transform hides it. */
function parameterSchema(field: z.ZodType): Json {
  const schema = jsonSchema(field, "output");
  return Object.keys(schema).length > 0 ? schema : jsonSchema(field, "input");
}

const keyed = new Set<RouteName>(["submit", "retryJob", "retryJobs"]);

function headersOf(name: RouteName, route: Route): Json[] {
  const header = (title: string, description: string) => ({
    name: title,
    in: "header",
    required: false,
    description,
    schema: { type: "string" },
  });
  if (keyed.has(name)) {
    const text =
      "For one day, repeating the same key and body returns the same job. Use any string of " +
      `at most 255 characters. The prefix ${clientKeyPrefix} is reserved for the keys of single calls.`;
    return [header("Idempotency-Key", text)];
  }
  if (name === "enqueue" || hasReceipts(name)) {
    const text =
      "A resend with the same key and body gets the outcome of the first try. Use a new key, such as a UUID, for each request.";
    return [header("Idempotency-Key", text)];
  }
  if (name === "payload") return [header("Range", "One range of bytes.")];
  if (!hasTag(route)) return [];
  const known = header("If-None-Match", "The ETag of the client's cached response.");
  const wait = header(
    "Prefer",
    "wait=30 waits up to 30 seconds for the job to finish, like ?wait.",
  );
  return name === "job" ? [known, wait] : [known];
}

function requestBody(route: Route): Json | undefined {
  if (route.body === undefined && route.takes === undefined) return undefined;
  const types = route.takes ?? ["application/json"];
  const content = types.map((type) => [type, { schema: bodySchema(route, type) }] as const);
  const required = route.body === undefined || !route.body.safeParse(undefined).success;
  return { requestBody: { required, content: Object.fromEntries(content) } };
}

function bodySchema(route: Route, type: string): Json {
  if (type === "application/json" && route.body) return jsonSchema(route.body, "input");
  if (type === "application/octet-stream" || type === "*/*")
    return { type: "string", format: "binary" };
  const head = route.body ? "First the JSON body without `inputs`, then one" : "One";
  return { type: "string", description: `${head} line of JSON per input.` };
}

function answerOf(route: Route, acceptsAt: boolean): Json {
  const content: [string, unknown][] = (route.gives ?? []).map((type) => [
    type,
    { schema: { type: "string", ...(isText(type) ? {} : { format: "binary" }) } },
  ]);
  if (route.answer) {
    const { answer } = route;
    const isPast = acceptsAt && answer instanceof z.ZodObject;
    const schema = isPast ? answer.extend({ asOf: asOfSchema.optional() }) : answer;
    content.push(["application/json", { schema: jsonSchema(schema, "output") }]);
  }
  return {
    description: route.summary,
    headers: acceptsAt ? { ...stampHeaders, ...pointInTimeHeaders } : stampHeaders,
    content: Object.fromEntries(content),
  };
}

function isText(type: string): boolean {
  return type.includes("json") || type.startsWith("text/");
}

/** The headers that show how fresh a response is. */
const stampHeaders: Json = Object.fromEntries(
  Object.entries({
    "Skein-Term": "The last term that this master has applied",
    "Skein-Index": "The last journal batch that it has applied",
    "Skein-Age-Ms":
      "How stale its state may be, in ms. On a leader, the time since its last append",
  }).map(([name, description]) => [name, { description, schema: { type: "integer" } }]),
);

const pointInTimeHeaders: Json = {
  "Skein-At": {
    description: "With at: the point in time",
    schema: { type: "string" },
  },
};

function jsonSchema(schema: z.ZodType, io: "input" | "output"): Json {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io, unrepresentable: "any" });
  return rest;
}

const problemSchema: Json = {
  type: "object",
  required: ["type", "title", "status", "detail", "code", "hint", "retryable"],
  properties: {
    type: { type: "string" },
    title: { type: "string" },
    status: { type: "integer" },
    detail: { type: "string", description: "What happened, and why" },
    code: { type: "string", enum: Object.keys(errorKinds) },
    hint: { type: "string", description: "What to do" },
    retryable: { type: "boolean" },
    retryAfter: { type: "number", description: "The seconds to wait before a retry" },
    instance: { type: "string", description: "The request's id, as in the master's log" },
    leader: { type: "string", description: "For not_leading: the leader's address" },
    job: { type: "string", description: "For key_reused: the job that the key belongs to" },
    bundle: { type: "string", description: "For key_reused: the hash of that job's bundle" },
    final: {
      type: "boolean",
      description: "For too_large: an input or an event exceeds its fixed limit",
    },
    needsForce: {
      type: "boolean",
      description: "For conflict in a retry: force accepts the risks that the detail names",
    },
    items: {
      type: "array",
      items: { type: "object" },
      description: "If all jobs of a batch were rejected: an item with the problem of each",
    },
    outcome: { type: "string", description: "For conflict from an event: late" },
    laterSteps: {
      type: "array",
      items: { type: "string" },
      description: "For conflict in a retry from a step: the steps that succeeded after it",
    },
    files: {
      type: "array",
      items: { type: "object" },
      description: "For key_reused: the files of that job's command",
    },
    layers: {
      type: "array",
      items: { type: "object" },
      description: "For key_reused: the layers of that job's environment",
    },
    ended: {
      type: "boolean",
      description: "For unauthorized: the token was revoked or has expired",
    },
    waits: { type: "boolean", description: "For a task's token: retry until the request succeeds" },
    failure: { type: "string", description: "For start_failed: ended, not_ready or no_room" },
    errors: {
      type: "array",
      items: {
        type: "object",
        properties: { pointer: { type: "string" }, detail: { type: "string" } },
      },
    },
  },
};
