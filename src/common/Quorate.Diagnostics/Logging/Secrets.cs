using Quorate.Protocol.Transport;

namespace Quorate.Diagnostics.Logging;

/// <summary>
/// Removes passwords and keys from settings before they appear in logs and on diagnostic pages, which more people can read than
/// the command line.
/// </summary>
internal static class Secrets
{
    private const string Hidden = "***";

    /// <summary>
    /// --cluster-secret takes the path of a file. A value with more characters than this is probably the file's content, given by
    /// mistake. It is hidden for every setting with "secret" in its name.
    /// </summary>
    private const int MaxPathLength = 1024;

    /// <summary>Returns the command line's arguments without passwords.</summary>
    public static string[] Hide(IReadOnlyList<string> arguments)
    {
        var shown = new string[arguments.Count];
        for (int index = 0; index < shown.Length; index++)
        {
            string argument = arguments[index];
            if (IsPem(argument))
            {
                // This argument starts a PEM block. Hide all the remaining arguments too. If the content of a key file was passed
                // without quotes, the shell has split it into many of them.
                return [.. shown[..index], Hidden];
            }

            if (argument.Split('=', 2) is [var name, var value])
            {
                // Without a dash, this is a setting of a .NET host, or a URL with an equals sign in its password.
                string setting = $"{name}={Hide(name, value)}";
                shown[index] = name.StartsWith('-') ? setting : Hide("", setting);
                continue;
            }

            shown[index] = Hide("", argument);
            bool takesSecret = argument.StartsWith('-') && (IsPassword(argument) || IsUser(argument) || IsSecretFile(argument));
            if (takesSecret && ++index < shown.Length)
            {
                shown[index] = Hide(argument, arguments[index]);
            }
        }

        return shown;
    }

    /// <summary>Returns the value of a flag or an environment variable without a password.</summary>
    public static string Hide(string name, string value)
    {
        if ((value.Length > 0 && IsPassword(name)) || IsPem(value) || (value.Length > MaxPathLength && IsSecretFile(name)))
        {
            return Hidden;
        }

        if (value.Split(':', 2) is not [var user, _])
        {
            return value;
        }

        return IsUser(name) ? $"{user}:{Hidden}" : UrlLogin.Hide(value);
    }

    internal static bool IsPem(string text) => text.Contains("-----BEGIN", StringComparison.Ordinal);

    private static bool IsPassword(string name) => Normalize(name).EndsWith("password", StringComparison.Ordinal);

    private static bool IsSecretFile(string name) => Normalize(name).Contains("secret", StringComparison.Ordinal);

    /// <summary>Whether a setting's name ends in "-user", so that its value may have the form user:password.</summary>
    private static bool IsUser(string name) => Normalize(name).EndsWith("-user", StringComparison.Ordinal);

    private static string Normalize(string name) => name.TrimStart('-').Replace('_', '-').ToLowerInvariant();
}
