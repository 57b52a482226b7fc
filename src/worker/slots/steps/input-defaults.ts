// A task's schema runs in every attempt, and a default such as `randomUUID` or `new Date` gives another value each
// time. So what the schema has added to the input is recorded with the first step, and put back before a replay.

export type Default = readonly [path: readonly string[], value: string | number | boolean];

/** Only so many objects are searched, because every attempt with a schema pays for it. */
const objectsMax = 200;

/** The values in `validated` that `given` lacks. Call it before the function can change its input. */
export function defaultsIn(given: unknown, validated: unknown): readonly Default[] {
  const found: Default[] = [];
  let left = objectsMax;
  const search = (from: unknown, into: object, path: readonly string[]) => {
    for (const [name, value] of Object.entries(into)) {
      const before: unknown = isObject(from) ? Reflect.get(from, name) : undefined;
      if (isContainer(value)) {
        if (left-- > 0) search(before, value, [...path, name]);
      } else if (before === undefined && left-- > 0) {
        const plain: unknown = value instanceof Date ? value.getTime() : value;
        if (isPlain(plain)) found.push([[...path, name], plain]);
      }
    }
  };
  if (isContainer(validated)) search(given, validated, []);
  return found;
}

/** Puts recorded defaults in the place of new ones. A field that the schema no longer adds stays as it is. */
export function restoreDefaults(
  validated: unknown,
  current: readonly Default[],
  json: string,
): void {
  // The slot wrote it from `defaultsIn`.
  const recorded = new Map(
    (JSON.parse(json) as Default[]).map(([path, value]) => [JSON.stringify(path), value]),
  );
  for (const [path, fresh] of current) {
    const value = recorded.get(JSON.stringify(path));
    const name = path.at(-1) ?? "";
    const owner = path
      .slice(0, -1)
      .reduce<unknown>((one, key) => Reflect.get(Object(one), key), validated);
    if (typeof value !== typeof fresh || !isObject(owner)) continue;
    Reflect.set(
      owner,
      name,
      Reflect.get(owner, name) instanceof Date ? new Date(Number(value)) : value,
    );
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

export function isContainer(value: unknown): value is object {
  return (
    isObject(value) && (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype)
  );
}

function isPlain(value: unknown): value is Default[1] {
  if (typeof value === "string") return value.length <= 256;
  return typeof value === "boolean" || Number.isFinite(value);
}
