// A program may add its own members to `ctx`, and a later release may use the same names for getters.

/** Lets an assignment replace a getter of this prototype for one instance, as it would replace a field. */
export function makeAssignable(prototype: object): void {
  for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (!("get" in member)) continue;
    Object.defineProperty(prototype, name, {
      set(this: object, value: unknown) {
        const field = { value, writable: true, enumerable: true, configurable: true };
        Object.defineProperty(this, name, field);
      },
    });
  }
}
