// The idempotency key of a request, as entries hold it (K8).

export type RequestKey =
  | {
      readonly kind: "client";
      readonly client: string;
      readonly n: number;
      readonly fingerprint: string;
    }
  | { readonly kind: "user"; readonly key: string; readonly fingerprint: string };
