using Quorate.Protocol.Transport;

namespace Quorate.CommandLine;

/// <summary>
/// Parses the endpoints of a cluster tolerantly. They may be separated by commas, semicolons or spaces, and enclosed in brackets
/// or quotes. Without a host, this machine is meant; without a port, port 2379.
/// </summary>
internal static class EndpointList
{
    private static readonly char[] s_separators = [',', ';', ' ', '\t', '\r', '\n'];
    private static readonly char[] s_quotes = ['"', '\'', '`', '“', '”', '\ufeff'];

    private static readonly (string Begin, string End)[] s_placeholders =
        [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<", ">"), ("%", "%"), ("$", "")];

    /// <summary>Returns the endpoints in a text, each as it was typed, but completed so that it is unambiguous.</summary>
    /// <exception cref="CommandException">An endpoint is invalid. The message shows no password.</exception>
    public static IReadOnlyList<string> Parse(string text)
    {
        string list = text.Trim().Trim(s_quotes).Trim();
        if (list is ['[', .. var inner, ']'] && !ClientEndpoint.IsIPv6(inner))
        {
            list = inner;
        }

        string[] endpoints = [.. list.Split(s_separators, StringSplitOptions.RemoveEmptyEntries)
            .Select(each => each.Trim(s_quotes)).Where(each => each.Length > 0)];
        if (endpoints.Any(UrlLogin.MayBeIn))
        {
            throw CommandException.BadArguments(UrlLogin.Refusal);
        }

        if (Placeholder(list) is { } placeholder)
        {
            throw CommandException.BadArguments(
                $"endpoint {GoText.Quote(list)} has {placeholder}, which was not replaced by its value");
        }

        return [.. endpoints.Select(Complete)];
    }

    /// <summary>Returns a placeholder that a template or a shell has failed to replace; null if there is none.</summary>
    private static string? Placeholder(string text)
    {
        foreach ((string begin, string end) in s_placeholders)
        {
            int start = text.IndexOf(begin, StringComparison.Ordinal);
            if (start < 0)
            {
                continue;
            }

            int name = start + begin.Length;
            int stop = end.Length > 0
                ? text.IndexOf(end, name, StringComparison.Ordinal)
                : name + text[name..].TakeWhile(each => char.IsAsciiLetterOrDigit(each) || each == '_').Count();
            if (stop > name)
            {
                return text[start..(stop + end.Length)];
            }
        }

        return null;
    }

    private static string Complete(string text)
    {
        try
        {
            var endpoint = ClientEndpoint.Parse(text);
            return endpoint.IsUnix || endpoint.Port > 0 ? endpoint.ToString() : throw CommandException.BadArguments(
                $"{GoText.Quote(text)} is not a valid endpoint: \"0\" is not a valid port: it must be a number from 1 to 65535");
        }
        catch (ArgumentException error)
        {
            throw CommandException.BadArguments(error.Message);
        }
    }
}
