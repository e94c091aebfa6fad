using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Diagnostics.Processes;

/// <summary>
/// Keeps .NET from loading the system's CA certificates. On Linux, it parses all of them before it builds its first certificate
/// chain, even if they are not trusted for that chain. That takes as long as the rest of a start.
/// </summary>
internal static partial class SystemCaLoadSkipper
{
    private static readonly string[] s_variables = ["SSL_CERT_FILE", "SSL_CERT_DIR"];

    /// <summary>
    /// On Linux, makes .NET load an empty list of system CAs, so that the process cannot verify certificates against them
    /// afterwards. On other systems it does nothing.
    /// </summary>
    public static void Skip()
    {
        if (!OperatingSystem.IsLinux())
        {
            return;
        }

        // OpenSSL finds the system's CAs through these environment variables. They are set with the C library's setenv, because
        // OpenSSL would not see a change by Environment.SetEnvironmentVariable.
        string?[] before = [.. s_variables.Select(Environment.GetEnvironmentVariable)];
        Array.ForEach(s_variables, name => Set(name, "/nonexistent"));
        try
        {
            using var store = new X509Store(StoreName.Root, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
            _ = store.Certificates;
        }
        finally
        {
            for (int index = 0; index < s_variables.Length; index++)
            {
                Set(s_variables[index], before[index]);
            }
        }
    }

    private static void Set(string name, string? value) => _ = value is null ? UnsetEnv(name) : SetEnv(name, value, overwrite: 1);

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetEnv(string name, string value, int overwrite);

    [LibraryImport("libc", EntryPoint = "unsetenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int UnsetEnv(string name);
}
