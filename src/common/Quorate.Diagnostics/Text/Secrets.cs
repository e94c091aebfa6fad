using System.ComponentModel;

namespace Quorate.Server.Hosting;

/// <summary>
/// Removes passwords from settings before they appear in logs and on diagnostic pages, which more people can read than the
/// command line.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class Secrets
{
    private const string Hidden = "***";

    /// <summary>Returns the command line's arguments without passwords.</summary>
    public static string[] Hide(IReadOnlyList<string> arguments)
    {
        var shown = new string[arguments.Count];
        string? flag = null;
        for (int index = 0; index < shown.Length; index++)
        {
            string argument = arguments[index];
            string[] parts = argument.Split('=', 2);
            shown[index] = flag is not null ? Hide(flag, argument) : parts.Length == 2 ? $"{parts[0]}={Hide(parts[0], parts[1])}"
                : argument;
            flag = flag is null && parts.Length == 1 && argument.StartsWith('-') && Hide(argument, "a:b") != "a:b" ? argument
                : null;
        }

        return shown;
    }

    /// <summary>Returns the value of a flag or an environment variable without a password.</summary>
    public static string Hide(string name, string value)
    {
        string plain = name.TrimStart('-').Replace('_', '-').ToLowerInvariant();
        return value.Length == 0 ? value
            : plain.EndsWith("password", StringComparison.Ordinal) ? Hidden
            : plain.EndsWith("-user", StringComparison.Ordinal) && value.Contains(':', StringComparison.Ordinal)
            ? $"{value.Split(':')[0]}:{Hidden}"
            : value;
    }
}
