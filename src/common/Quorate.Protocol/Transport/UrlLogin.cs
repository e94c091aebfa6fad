namespace Quorate.Protocol.Transport;

/// <summary>
/// Keeps the login of "http://user:password@host" out of errors and logs. A password may contain the characters that separate
/// the parts of a URL or of a list, so everything before the last "@" of the whole text may be secret.
/// </summary>
internal static class UrlLogin
{
    public const string Refusal = "an address must not contain \"@\"; give a user and a password in their own settings";

    private static readonly char[] s_separators = [',', ';', ' ', '\t', '\r', '\n'];

    /// <summary>Whether a URL or a list has an "@", other than in the path of a socket or in the name of "name=URL".</summary>
    public static bool MayBeIn(string text) => text.Split(s_separators).Select(WithoutName)
        .Any(url => url.Contains('@', StringComparison.Ordinal) && !IsSocket(url));

    /// <summary>Returns a URL or a list as an error or a log may show it.</summary>
    public static string Hide(string text) => MayBeIn(text) ? $"***{text[text.LastIndexOf('@')..]}" : text;

    /// <summary>Returns the error that a parser has found in a text, or the refusal if that error could quote a login.</summary>
    public static string? Conceal(string text, string? error) => error is not null && MayBeIn(text) ? Refusal : error;

    public static bool IsSocket(string url) =>
        url.Trim().Trim('"', '\'', '[').Split(':')[0].ToLowerInvariant() is "unix" or "unixs";

    private static string WithoutName(string part) => part.Split('=', 2) is [var name, var url]
        && !HasScheme(name) && (HasScheme(url) || IsSocket(url)) ? url : part;

    private static bool HasScheme(string text) => text.Contains("://", StringComparison.Ordinal);
}
