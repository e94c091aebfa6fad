namespace Quorate.Tools.Plans;

/// <summary>The standard streams of a command.</summary>
/// <param name="Keyboard">Standard input if it is a terminal, on which a person can answer a question; otherwise null.</param>
/// <param name="Progress">Displays the progress of long work; null to show none.</param>
internal sealed record CommandStreams(TextWriter Output, TextWriter Error, TextReader? Keyboard, ConsoleProgress? Progress = null)
{
    /// <summary>Whether both output streams go to a terminal, so that a capture of that terminal would mix their texts.</summary>
    public bool MergesStreams { get; init; }
}
