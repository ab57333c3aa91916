/** Checks the settings file of this product. */
import { readSettings } from '../../volume/config/settings.ts';
import type { Check } from './findings.ts';

const about = 'settings';

/** A mistake is only a warning, because the product works with the other lines. */
export const settingsCheck: Check = {
  about,
  needed: false,
  run: () => readSettings().mistakes.map(({ found, fix }) => ({ about, state: 'warning', found, mend: fix })),
};
