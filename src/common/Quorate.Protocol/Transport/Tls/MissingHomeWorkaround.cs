using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// Works around a failure of .NET if the process has neither the variable HOME nor a user account, for example in a container
/// that runs with a numeric user id. Whenever .NET verifies a certificate, it looks for the user's certificates in the home
/// directory, and fails if it cannot determine that. The workaround briefly sets HOME to a directory that does not exist.
/// </summary>
internal static class MissingHomeWorkaround
{
    private const string Variable = "HOME";
    private const string Nowhere = "/nonexistent";

    private static readonly Lazy<bool> s_isFound = new(Find);

    /// <summary>Applies the workaround if necessary. Must be called before the first certificate is verified.</summary>
    public static void Ensure() => _ = s_isFound.Value;

    private static bool Find()
    {
        if (OperatingSystem.IsWindows() || CanOpenStore())
        {
            return true;
        }

        // .NET determines the directory only once, so the variable can be reset afterwards. Child processes must not inherit it.
        string? before = Environment.GetEnvironmentVariable(Variable);
        Environment.SetEnvironmentVariable(Variable, Nowhere);
        bool isFound = CanOpenStore();
        Environment.SetEnvironmentVariable(Variable, before);
        return isFound;
    }

    private static bool CanOpenStore()
    {
        try
        {
            using var store = new X509Store(StoreName.Disallowed, StoreLocation.CurrentUser);
            store.Open(OpenFlags.ReadOnly);
            return true;
        }
        catch (Exception error) when (error is InvalidOperationException or CryptographicException or IOException)
        {
            return false;
        }
    }
}
