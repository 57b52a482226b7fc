// Builds every statement. Values are written into the text, because a request with bound parameters has several
// messages, and one that is cut short keeps its locks despite the server's timeouts. Only integers, hex, base64
// and the checked name of the schema reach the text, so no value can end its quotes.

/** A statement, several of them, or a part of one. */
export interface Sql {
  readonly sql: string;
}

/** A string becomes `text`, bytes become `bytea`, and the items of a list are joined by commas. */
export type SqlValue = Sql | number | boolean | null | string | Uint8Array | readonly SqlValue[];

export function sql(strings: TemplateStringsArray, ...values: readonly SqlValue[]): Sql {
  let text = strings[0] ?? "";
  for (const [at, value] of values.entries()) text += written(value) + (strings[at + 1] ?? "");
  return { sql: text };
}

function written(value: SqlValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "number") {
    if (!Number.isSafeInteger(value)) throw new TypeError(`${value} is not an integer`);
    // After another minus, a bare minus would begin a comment.
    return value < 0 ? `(${value})` : String(value);
  }
  if (typeof value === "string") {
    if (/^[\da-f]*$/.test(value)) return `'${value}'::text`;
    return `convert_from(${written(Buffer.from(value))},'UTF8')`;
  }
  if (value instanceof Uint8Array) {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    return `decode('${bytes.toString("base64")}','base64')`;
  }
  return "sql" in value ? value.sql : value.map(written).join(",");
}

export function isSchemaName(name: string): boolean {
  return /^(?!pg_|public$)[a-z_][a-z\d_]{0,62}$/.test(name);
}

export function schemaNamed(name: string): Sql {
  if (!isSchemaName(name)) throw new TypeError("the schema name was not validated");
  return { sql: `"${name}"` };
}
