namespace Quorate.Client;

/// <summary>The permission of a role for a range of keys.</summary>
public sealed record KeyPermission(KeyRange Range, bool MayRead, bool MayWrite);
