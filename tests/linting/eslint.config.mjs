// tests/lint copies this file next to the packages that it imports.
import js from '@eslint/js';
import stylistic from '@stylistic/eslint-plugin';
import globals from 'globals';

export default [
  js.configs.recommended,
  {
    languageOptions: {ecmaVersion: 2022, globals: globals.browser},
    linterOptions: {reportUnusedDisableDirectives: 'error'},
    plugins: {'@stylistic': stylistic},
    rules: {
      '@stylistic/max-len': ['error', 100],
      '@stylistic/no-extra-semi': 'error',
      '@stylistic/no-mixed-spaces-and-tabs': 'error',
      '@stylistic/quotes': ['error', 'single', {avoidEscape: true}],
      '@stylistic/semi': 'error',
      'eqeqeq': 'error',
      'max-lines': ['error', 500],
      'no-eval': 'error',
      'no-implied-eval': 'error',
      'no-inner-declarations': ['error', 'functions', {blockScopedFunctions: 'disallow'}],
      'no-new-func': 'error',
      'no-restricted-properties': ['error',
        {property: 'innerHTML'}, {property: 'outerHTML'}, {property: 'insertAdjacentHTML'},
        {object: 'document', property: 'write'}],
      'no-shadow': 'error',
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
];
