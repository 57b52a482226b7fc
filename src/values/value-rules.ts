// Selects the rules by which this process encodes and decodes values.

/**
 * Whether this copy of the codec serves code of 0.11.0 or older, for which a date is a string and any input is converted.
 * Only the slot of an old bundle sets it.
 */
export const valueRules = { areOld: false };
