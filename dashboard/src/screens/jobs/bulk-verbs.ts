// The bulk actions on jobs.

export type Verb = "retry" | "cancel";

export const verbNames: Readonly<Record<Verb, string>> = {
  retry: "Retry failed",
  cancel: "Cancel",
};
