using System.Text.RegularExpressions;

namespace Quorate.Backup.Stores;

/// <summary>Removes the secrets that the AWS SDK and the HTTP client beneath it quote in their errors.</summary>
internal static partial class AwsErrorText
{
    /// <summary>A line of a profile file that the SDK cannot parse. It may be the one with the secret key.</summary>
    [GeneratedRegex(@"Line (\d+):<.*> in file (.*?) does not contain a section, property or comment\.", RegexOptions.Singleline)]
    private static partial Regex QuotedLine { get; }

    /// <summary>The login in a URL, such as that of a web proxy which has refused a connection.</summary>
    [GeneratedRegex(@"(?<=://)(\S*|[^/]*)@")]
    private static partial Regex Login { get; }

    public static string WithoutSecrets(string message) =>
        Login.Replace(QuotedLine.Replace(message, "line $1 of $2 is neither [profile] nor name = value"), "");
}
