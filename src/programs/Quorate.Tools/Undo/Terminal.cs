namespace Quorate.Tools.Undo;

/// <summary>The standard streams of a command.</summary>
/// <param name="Keyboard">Standard input if a person types it; otherwise null.</param>
/// <param name="Progress">Null to show none.</param>
internal sealed record Terminal(TextWriter Output, TextWriter Error, TextReader? Keyboard, ConsoleProgress? Progress = null);
