// The type of a value after a JSON round trip, which is the type in which a task's result arrives.

type Plain = string | number | boolean | null;

/** The type of `JSON.parse(JSON.stringify(value))`, except that undefined becomes null. */
export type Json<T> = unknown extends T
  ? T
  : T extends Plain
    ? T
    : // A function without a result gives void.
      T extends undefined | void
      ? null
      : T extends { toJSON(...args: never): infer Said }
        ? Json<Said>
        : T extends readonly unknown[]
          ? { [Key in keyof T]: Json<T[Key]> }
          : T extends object
            ? { [Key in keyof T]: Field<T[Key]> }
            : never;

/** JSON omits fields that are undefined or functions. */
type Field<T> = T extends undefined | ((...args: never) => unknown) ? undefined : Json<T>;
