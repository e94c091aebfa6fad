using System.Net.Sockets;
using Quorate.Diagnostics.Logging;

namespace Quorate.Diagnostics.Systemd;

/// <summary>Notifies systemd that the program is ready (sd_notify; spec 06 §11.4).</summary>
internal static class SystemdNotifier
{
    public static void Notify(EtcdLog log)
    {
        log.Info("notifying init daemon");
        string? path = Environment.GetEnvironmentVariable("NOTIFY_SOCKET");
        if (!string.IsNullOrEmpty(path) && !OperatingSystem.IsWindows())
        {
            try
            {
                using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);

                // An @ at the start stands for a socket in the abstract namespace.
                string address = path[0] == '@' ? "\0" + path[1..] : path;
                socket.SendTo("READY=1"u8, new UnixDomainSocketEndPoint(address));
            }
            catch (SocketException error)
            {
                log.Error("failed to notify systemd for readiness", ("error", error.Message));
                return;
            }
        }

        log.Info("successfully notified init daemon");
    }
}
