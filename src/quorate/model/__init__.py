"""The values that Quorate stores and sends, and their validation rules."""
