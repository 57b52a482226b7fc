// Lets a public interface gain members without breaking a program of an earlier release.
//
// A new required member would break the values and mocks that programs write by hand. A new optional member
// would break the programs that read it, once it has been released as required. test/released checks both.

/**
 * Members that Skein always provides, and that a hand-written value may leave out. They are optional, but
 * reading one gives its type without `undefined`, also after `Pick` and `Omit`.
 */
export type Added<Members> = {
  [Key in keyof Partial<Members>]: Members[Key] | Nothing;
};

/**
 * No value has this type, so it vanishes from a union. But the compiler first sees its `void`, and therefore
 * adds no `undefined` to an optional member.
 */
type Nothing = void & { readonly is: 0 } & { readonly is: 1 };

/**
 * Like `Added`, for a call that lists pages. A loop that feeds a page's cursor back compiles without an
 * annotation only if the call's type is no union. The price is that `Pick` and `Omit` make it possibly undefined.
 */
export type AddedList<Members> = Partial<Members> extends OrUndefined<infer Bare> ? Bare : never;

type OrUndefined<Members> = { [Key in keyof Members]: Members[Key] | undefined };
