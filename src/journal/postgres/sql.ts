// Builds every statement. Numbers and strings are written into the text, because a request with bound parameters has
// several messages, and one that is cut short keeps its locks despite the server's timeouts. Only integers, hex,
// base64 and the checked name of the schema reach the text, so no value can end its quotes.
//
// The server may log the text. Secrets and users' data must therefore be passed as bytes, which stay out of it.

/** A statement, several of them, or a part of one. */
export interface Sql {
  readonly sql: string;
  /** One value for each `dataMark` in the text, in order. */
  readonly data?: readonly Uint8Array[];
}

/** A string becomes `text`, bytes become `bytea`, and the items of a list are joined by commas. */
export type SqlValue = Sql | number | boolean | null | string | Uint8Array | readonly SqlValue[];

/** Stands for bytes until send.ts replaces it. */
export const dataMark = "\0";

export function sql(strings: TemplateStringsArray, ...values: readonly SqlValue[]): Sql {
  const data: Uint8Array[] = [];
  let text = strings[0] ?? "";
  for (const [at, value] of values.entries())
    text += written(value, data) + (strings[at + 1] ?? "");
  return { sql: text, data };
}

function written(value: SqlValue, data: Uint8Array[]): string {
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "number") {
    if (!Number.isSafeInteger(value)) throw new TypeError(`${value} is not an integer`);
    // After another minus, a bare minus would begin a comment.
    return value < 0 ? `(${value})` : String(value);
  }
  if (typeof value === "string") {
    if (/^[\da-f]*$/.test(value)) return `'${value}'::text`;
    return `convert_from(decode('${Buffer.from(value).toString("base64")}','base64'),'UTF8')`;
  }
  if (value instanceof Uint8Array) {
    data.push(value);
    return dataMark;
  }
  if (!("sql" in value)) return value.map((item) => written(item, data)).join(",");
  data.push(...(value.data ?? []));
  return value.sql;
}

/** A string that stays out of the statement's text. */
export function unlogged(text: string | null): Sql {
  return text === null ? sql`null` : sql`convert_from(${Buffer.from(text)},'UTF8')`;
}

export function isSchemaName(name: string): boolean {
  return /^(?!pg_|public$)[a-z_][a-z\d_]{0,62}$/.test(name);
}

export function schemaNamed(name: string): Sql {
  if (!isSchemaName(name)) throw new TypeError("the schema name was not validated");
  return { sql: `"${name}"` };
}
