namespace Quorate.Admin.Plans;

/// <summary>What the messages of a plan call its options: the flags of a command, or the fields of a form.</summary>
internal sealed record OptionNames(string Prefix, string Destination, string Delete, string LeasedKeys)
{
    public static readonly OptionNames Flags = new("--prefix", "--dest-prefix", "--delete", "--leased-keys");

    public static readonly OptionNames Fields =
        new("“Only keys under”", "“Put them under”", "“Delete keys that the file lacks”", "“Leased keys”");
}
