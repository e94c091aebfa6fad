namespace Quorate.CommandLine;

/// <summary>A command's words, flags and help texts, from which the parser and the help are built.</summary>
/// <param name="Path">The words of the command, such as "member add".</param>
/// <param name="Usage">The arguments, as shown in the help.</param>
/// <param name="Example">A complete example of a command line.</param>
/// <param name="Flags">Adds the flags that only this command has.</param>
internal abstract record CommandEntry(string Path, string Usage, string Description, string Example, Action<FlagSet> Flags)
{
    public string[] Words { get; } = Path.Split(' ');

    /// <summary>
    /// Whether this command gives way if an abbreviation also fits another command. It is set for some of the commands that
    /// Quorate has added, so that abbreviations keep the meaning that they have in etcd's tools.
    /// </summary>
    internal bool YieldsAbbreviations { get; init; }
}
