// State that all copies of Skein in a process share, such as those in an application's bundles.

/**
 * Returns the value with this key, and creates it on first use. Its shape is a contract between versions of Skein.
 *
 * It is kept on `process`, because the globals belong to the application. Do not call this while a module loads,
 * because runtimes without `process` load some modules too.
 */
export function processRegistry<Value>(key: symbol, create: () => Value): Value {
  if (!Object.hasOwn(process, key)) {
    Object.defineProperty(process, key, { value: create(), configurable: true });
  }
  return Reflect.get(process, key);
}
