using System.Runtime.InteropServices;
using Quorate.Replication.Membership;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Hosting.Startup;

/// <summary>The output of --version (spec 06 §1.3), and its parts.</summary>
internal static class ProgramVersion
{
    /// <summary>Go's name for the operating system.</summary>
    public static string System
    {
        get
        {
            if (OperatingSystem.IsLinux())
            {
                return "linux";
            }

            return OperatingSystem.IsMacOS() ? "darwin" : "windows";
        }
    }

    /// <summary>Go's name for the processor architecture.</summary>
    public static string Architecture => RuntimeInformation.ProcessArchitecture switch
    {
        global::System.Runtime.InteropServices.Architecture.X64 => "amd64",
        global::System.Runtime.InteropServices.Architecture.Arm64 => "arm64",
        var other => other.ToString().ToLowerInvariant(),
    };

    public static string Text(Version compatVersion) =>
        $"""
        etcd Version: {EtcdVersion.FullFor(compatVersion)}
        Git SHA: {QuorateBuildInfo.Current.CommitOrUnknown}
        Go Version: none ({RuntimeInformation.FrameworkDescription})
        Go OS/Arch: {System}/{Architecture}
        Quorate Version: {QuorateBuildInfo.Current.Version}

        """;
}
