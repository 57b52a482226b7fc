// GET /v1/reference: the API as one HTML page, generated from the OpenAPI document. Its content security
// policy forbids scripts and external resources.

import { hash } from "node:crypto";
import { tokenRoutes } from "../../../protocol/access/token-routes.ts";
import { serviceRoutes } from "../../../protocol/services/service-routes.ts";
import { errorCauses } from "../../../protocol/error-causes.ts";
import { errorKinds, type ErrorCode } from "../../../protocol/errors.ts";
import { filterFields, type FieldKind } from "../../../protocol/filter-fields.ts";
import { escapeHtml } from "../../../text/format.ts";
import { isUnchanged } from "./get-response.ts";
import { answered, type Handler } from "./handler.ts";
import { openApi } from "./openapi.ts";
import { schemaHtml, typeText, type JsonSchema } from "./reference-schema.ts";
import { referenceStyle } from "./reference-style.ts";

interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly description: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, Response>>;
}
interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required: boolean;
  readonly description?: string;
  readonly schema: JsonSchema;
}
interface Response {
  readonly description: string;
  readonly content?: Content;
}
type Content = Readonly<Record<string, { readonly schema: JsonSchema }>>;
interface Entry {
  readonly method: string;
  readonly path: string;
  readonly operation: Operation;
}

const policy = [
  "default-src 'none'",
  `style-src 'sha256-${hash("sha256", referenceStyle, "base64")}'`,
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

/** Creates the handler. The page is rendered on the first request. */
export function handleReference(version: string): Handler<"reference"> {
  let page: string | undefined;
  return async (_context, { request, reply }) => {
    page ??= referencePage(version);
    reply
      .header("content-type", "text/html; charset=utf-8")
      .header("content-security-policy", policy)
      .header("referrer-policy", "no-referrer");
    await (isUnchanged(request, reply, page) ? reply.send() : reply.send(page));
    return answered;
  };
}

function referencePage(version: string): string {
  // The cast is safe: openapi.ts builds the document with these shapes.
  const { paths } = openApi(version) as {
    readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  };
  const entries = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ method, path, operation })),
  );
  const groups = grouped(entries);
  const links = [...groups].map(
    ([title, all]) =>
      `<li><a href="#g-${title}">${escapeHtml(title)}</a><ul>${all.map(linkTo).join("")}</ul></li>`,
  );
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Skein API ${escapeHtml(version)}</title><style>${referenceStyle}</style></head>
<body><a class="skip" href="#main">Skip to the routes</a>
<nav aria-label="Routes"><p class="brand">Skein API</p><ul>
<li><a href="#s-about">About</a></li><li><a href="#s-filters">Filters</a></li>${links.join("")}
<li><a href="#s-errors">Errors</a></li></ul></nav>
<main id="main">${about(version)}${filters()}${[...groups].map(section).join("")}${errors()}</main>
</body></html>
`;
}

function grouped(entries: readonly Entry[]): ReadonlyMap<string, readonly Entry[]> {
  const groups = new Map<string, Entry[]>();
  for (const entry of entries) {
    const [, , first = ""] = entry.path.split(/[/:]/);
    const title = [
      "jobs",
      "tasks",
      "payloads",
      "data",
      "workers",
      "masters",
      "queues",
      "events",
    ].includes(first)
      ? first
      : "cluster";
    const { operationId: id } = entry.operation;
    const group = id in tokenRoutes ? "tokens" : id in serviceRoutes ? "services" : title;
    groups.set(group, [...(groups.get(group) ?? []), entry]);
  }
  return groups;
}

function linkTo({ method, path, operation }: Entry): string {
  const short = escapeHtml(path.replace(/^\/v1/, ""));
  return `<li><a href="#${operation.operationId}">${badge(method)} <span>${short}</span></a></li>`;
}

function badge(method: string): string {
  return `<b class="m ${method}">${method.toUpperCase()}</b>`;
}

function about(version: string): string {
  return `<h1>Skein API</h1><section id="s-about" aria-labelledby="s-about-title">
<h2 id="s-about-title">About</h2>
<p>Version ${escapeHtml(version)}. Every master serves every route; a standby responds to a write with
the leader's address. Machine-readable spec: <a href="/v1/openapi.json">openapi.json</a> (OpenAPI 3.1).</p>
<p>Every request carries a token, and each route lists the roles that may use it. The cluster's own token is an admin.
Response headers show how fresh the data is: <code>Skein-Term</code>,
<code>Skein-Index</code>, <code>Skein-Age-Ms</code>; a GET can ask for fresher data with <code>atLeast=INDEX</code> or
<code>strong=true</code>. Send the <code>ETag</code> back as <code>If-None-Match</code> to get a 304 when
nothing has changed.</p>
<p>Routes that accept <code>at</code> can return a past state. Such a response has the field <code>asOf</code>
and the header <code>Skein-At</code>, and omits data that was held only in memory. All other routes reject
<code>at</code>.</p>
<p>An unknown field in a body is an error, and so is an unknown query parameter. Such a request changes nothing.</p>
<pre><code>curl -H "Authorization: Bearer $SKEIN_TOKEN" "$SKEIN_URL/v1/jobs?filter=state:failed&amp;limit=20"</code></pre>
<p>Lists return <code>{items, total, nextCursor}</code>. For the next page, send <code>nextCursor</code> as
<code>cursor</code> with the same query. <code>fields=id,state</code> omits all other fields. <code>partial</code>
explains why the items or the total are incomplete.</p></section>`;
}

function filters(): string {
  const rows = Object.entries(filterFields).map(([resource, fields]) => {
    const names = Object.entries(fields).map(([name, kind]) => fieldText(name, kind));
    return `<tr><th scope="row">${resource}</th><td>${names.join(" ")}</td></tr>`;
  });
  return `<section id="s-filters" aria-labelledby="s-filters-title"><h2 id="s-filters-title">Filters</h2>
<p>Terms are separated by spaces, and all must match. <code>state:failed,cancelled</code> matches either,
<code>!queue:night</code> negates, <code>label.team=film</code> matches a label, <code>created&gt;2h</code> means the last
two hours, and <code>created&lt;2026-11-21T00:00:00Z</code> means before that time. A value with spaces or commas needs
quotes.</p><div class="wide"><table><thead><tr><th scope="col">list</th><th scope="col">fields</th></tr></thead>
<tbody>${rows.join("")}</tbody></table></div></section>`;
}

function fieldText(name: string, kind: FieldKind): string {
  if (kind.kind === "word") return `<code>${name}:${kind.words.join("|")}</code>`;
  if (kind.kind === "time") return `<code>${name}&gt;…</code> <code>${name}&lt;…</code>`;
  return `<code>${kind.kind === "labels" ? "label.NAME=…" : `${name}:…`}</code>`;
}

function errors(): string {
  const rows = Object.entries(errorKinds).map(
    ([code, { status, title, hint, retryable }]) =>
      `<tr><th scope="row"><code>${code}</code></th><td>${status}</td><td>${escapeHtml(title)}. ${escapeHtml(errorCauses[code as ErrorCode])} ${escapeHtml(hint)}</td>` +
      `<td>${retryable ? "yes" : "no"}</td></tr>`,
  );
  return `<section id="s-errors" aria-labelledby="s-errors-title"><h2 id="s-errors-title">Errors</h2>
<p>Problem documents (RFC 9457): <code>detail</code> says what happened, <code>hint</code> what to do,
and <code>errors</code> which fields are invalid. <code>instance</code> is the request's id in the master's log.</p>
<div class="wide"><table><thead><tr><th scope="col">code</th><th scope="col">status</th>
<th scope="col">what, why, and what to do</th><th scope="col">retryable</th></tr></thead>
<tbody>${rows.join("")}</tbody></table></div></section>`;
}

function section([title, entries]: readonly [string, readonly Entry[]]): string {
  return `<section aria-labelledby="g-${title}"><h2 id="g-${title}">${escapeHtml(title)}</h2>
${entries.map(article).join("\n")}</section>`;
}

function article({ method, path, operation }: Entry): string {
  const { operationId, summary, description, parameters, requestBody, responses } = operation;
  const shown = escapeHtml(path).replace(/\{(\w+)\}/g, "<i>{$1}</i>");
  const bodies = Object.entries(requestBody?.content ?? {}).map(
    ([type, { schema }]) => `<h4>Body: ${escapeHtml(type)}</h4>${schemaHtml(schema)}`,
  );
  const answers = Object.entries(responses)
    .filter(([status]) => status !== "default")
    .flatMap(([status, { content = {} }]) =>
      Object.entries(content).map(
        ([type, { schema }]) =>
          `<h4>Response ${status}: ${escapeHtml(type)}</h4>${schemaHtml(schema)}`,
      ),
    );
  return `<article id="${operationId}" aria-labelledby="${operationId}-title">
<h3 id="${operationId}-title">${badge(method)} <code>${shown}</code></h3><p>${escapeHtml(summary)}.</p>
<p>${escapeHtml(description)}</p>
${parameterTable(parameters)}${bodies.join("")}${answers.join("")}</article>`;
}

/** The About section describes these parameters once for all routes. */
const common = new Set(["atLeast", "strong", "If-None-Match"]);

function parameterTable(all: readonly Parameter[]): string {
  const parameters = all.filter(({ name }) => !common.has(name));
  if (parameters.length === 0) return "";
  const rows = parameters.map(
    ({ name, in: location, required, description = "", schema }) =>
      `<tr><th scope="row"><code>${escapeHtml(name)}</code></th><td>${location}${required ? ", required" : ""}</td>` +
      `<td>${escapeHtml(typeText(schema))}</td><td>${escapeHtml(description)}</td></tr>`,
  );
  return `<div class="wide"><table><thead><tr><th scope="col">parameter</th><th scope="col">in</th>
<th scope="col">type</th><th scope="col"></th></tr></thead><tbody>${rows.join("")}</tbody></table></div>`;
}
