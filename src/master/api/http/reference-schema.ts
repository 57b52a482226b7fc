// Renders a JSON schema as nested lists of names and types, for the reference page.

import { escapeHtml } from "../../../text/format.ts";

export interface JsonSchema {
  readonly type?: string | readonly string[];
  readonly format?: string;
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly pattern?: string;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly items?: JsonSchema;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
}

/** Deeper than any of our schemas. The limit guards against a recursive schema. */
const depthMax = 8;

export function schemaHtml(schema: JsonSchema, depth = 0): string {
  const { description } = schema;
  const inner = innerOf(schema);
  const fields = Object.entries(inner.properties ?? {});
  const text = `<p class="type">${escapeHtml(typeText(schema))}${description ? `: ${escapeHtml(description)}` : ""}</p>`;
  const list = fields.map(([name, field]) => fieldHtml(name, field, inner, depth)).join("");
  const head = depth === 0 ? text : "";
  return fields.length === 0 || depth >= depthMax ? head : `${head}<ul class="schema">${list}</ul>`;
}

function fieldHtml(name: string, field: JsonSchema, of: JsonSchema, depth: number): string {
  const optional = of.required?.includes(name) ? "" : " <em>optional</em>";
  const text = field.description === undefined ? "" : ` ${escapeHtml(field.description)}`;
  const type = `<span class="type">${escapeHtml(typeText(field))}</span>`;
  return `<li><code>${escapeHtml(name)}</code> ${type}${optional}${text}${schemaHtml(field, depth + 1)}</li>`;
}

/** Finds the object schema with the fields: this schema, its items or values, or one of its alternatives. */
function innerOf(schema: JsonSchema): JsonSchema {
  if (schema.properties) return schema;
  if (schema.items) return innerOf(schema.items);
  if (typeof schema.additionalProperties === "object") return innerOf(schema.additionalProperties);
  const found = (schema.anyOf ?? schema.oneOf ?? [])
    .map(innerOf)
    .find(({ properties }) => properties);
  return found ?? schema;
}

export function typeText(schema: JsonSchema): string {
  const { enum: words, anyOf, oneOf, items, additionalProperties } = schema;
  const limits = rangeText(schema);
  const preset = schema.default === undefined ? "" : `, default ${JSON.stringify(schema.default)}`;
  const alternatives = anyOf ?? oneOf;
  if (schema.const !== undefined) return JSON.stringify(schema.const) + preset;
  if (words) return words.map((word) => String(word)).join(" | ") + preset;
  if (alternatives) return [...new Set(alternatives.map(typeText))].join(" or ") + preset;
  if (items) return `list of ${typeText(items)}${preset}`;
  if (schema.type === "object" && typeof additionalProperties === "object") {
    return `map of ${typeText(additionalProperties)}${preset}`;
  }
  const type = schema.type ?? "any JSON";
  const name = typeof type === "string" ? type : type.join(" or ");
  return `${schema.format === "binary" ? "bytes" : name}${limits}${preset}`;
}

function rangeText({ minimum, maximum }: JsonSchema): string {
  // Omit bounds that are only the limits of a safe integer.
  const from = minimum !== undefined && minimum > Number.MIN_SAFE_INTEGER ? minimum : undefined;
  const to = maximum !== undefined && maximum < Number.MAX_SAFE_INTEGER ? maximum : undefined;
  if (from === undefined && to === undefined) return "";
  if (to === undefined) return ` ≥ ${from}`;
  return from === undefined ? ` ≤ ${to}` : ` ${from} to ${to}`;
}
