namespace Quorate.Server.Hosting.Configuration;

/// <summary>
/// Recognizes a setting whose bytes were not UTF-8, for example because it was saved as Windows-1252. .NET replaces such bytes
/// with U+FFFD in files, arguments and variables. A path would then name another directory, where a member finds no data.
/// </summary>
internal static class GarbledText
{
    /// <summary>Continues the name of the setting. It does not quote the value, which may be a password.</summary>
    public const string Complaint =
        "is not valid UTF-8; convert it, and if a member has run with it, also rename any directory that got the garbled name";

    public static bool IsIn(string text) => text.Contains('\ufffd', StringComparison.Ordinal);
}
