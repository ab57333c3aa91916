import { defineConfig } from 'vitest/config';

// biome-ignore lint/style/noDefaultExport: vitest asks for it
export default defineConfig({
  test: {
    include: ['native/**/*.test.ts'],
    setupFiles: ['native/test/asan-setup.ts'],
    tags: [{ name: 'long' }],
    pool: 'forks',
    testTimeout: 180_000,
    hookTimeout: 180_000,
  },
});
