import { defineConfig } from '@playwright/test';
import base from '../../playwright.config';

// `make ui-pictures` retakes the pictures in docs/guides/ui.
export default defineConfig(base, {
  testDir: '.',
  testMatch: '*.pictures.ts',
  use: {
    locale: 'en-US',
    timezoneId: 'UTC',
    viewport: { width: 1280, height: 768 },
  },
});
