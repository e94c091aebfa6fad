using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Opens sockets inside a host's network namespace, so that the test can reach the host even while the host is partitioned from
/// the network.
/// </summary>
internal static partial class NamespaceSockets
{
    private const int ReadOnly = 0;
    private const int CloseOnExec = 0x80000;
    private const int NewNetwork = 0x40000000;

    public static async ValueTask<Stream> ConnectAsync(string name, DnsEndPoint target, CancellationToken cancellation)
    {
        Socket socket = await SocketInAsync(name);
        try
        {
            await socket.ConnectAsync(IPAddress.Parse(target.Host), target.Port, cancellation);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Creates a socket on a temporary thread that has entered the given network namespace. A socket stays in the namespace in
    /// which it was created.
    /// </summary>
    private static Task<Socket> SocketInAsync(string name)
    {
        var made = new TaskCompletionSource<Socket>(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(() =>
        {
            try
            {
                int file = open($"/var/run/netns/{name}", ReadOnly | CloseOnExec);
                if (file < 0 || setns(file, NewNetwork) != 0)
                {
                    throw new Win32Exception(Marshal.GetLastPInvokeError(), $"the namespace {name} cannot be entered");
                }

                _ = close(file);
                made.SetResult(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true });
            }
            catch (Exception error)
            {
                made.SetException(error);
            }
        }).Start();
        return made.Task;
    }

    [LibraryImport("libc", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int open(string path, int flags);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int setns(int file, int kind);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int close(int file);
}
