/** Orders the digits in a name by their value: web-2 comes before web-10. */
export const compareNames = new Intl.Collator(undefined, { numeric: true }).compare;
