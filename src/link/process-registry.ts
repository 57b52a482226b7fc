// State shared by all copies of Skein in a process, such as the copies in an application's bundles.

/**
 * Returns the value stored under `key`, and creates it on first use. The key must come from `Symbol.for`, and the
 * value's shape is a contract between versions of Skein.
 *
 * The value is kept on `process`, because the globals belong to the application. Do not call this while a module
 * loads, because runtimes without `process` may import that module.
 */
export function processRegistry<Value>(key: symbol, create: () => Value): Value {
  if (!Object.hasOwn(process, key)) {
    Object.defineProperty(process, key, { value: create(), configurable: true });
  }
  return Reflect.get(process, key);
}
