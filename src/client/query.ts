// Writes query strings. A producer bundles this file, but not the table that paths.ts needs.

export type Value = string | number | boolean | undefined;
/** The routes' schemas allow only a `Value`, but their input types say `unknown` wherever they coerce. */
export type Values = Readonly<Record<string, unknown>>;

export function queryText(query: Values): string {
  let text = "";
  for (const key of Object.keys(query)) {
    const value = query[key] as Value;
    if (value !== undefined)
      text += `${text ? "&" : "?"}${key}=${encodeURIComponent(String(value))}`;
  }
  return text;
}
