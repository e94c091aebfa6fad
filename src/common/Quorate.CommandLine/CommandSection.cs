namespace Quorate.CommandLine;

/// <summary>A section of commands in a program's help.</summary>
/// <param name="Words">The first word of each command or group of commands, with a description.</param>
internal sealed record CommandSection(string Title, params (string Word, string Description)[] Words);
