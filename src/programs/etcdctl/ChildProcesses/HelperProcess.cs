using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>
/// A child process on Linux that serves this one. It blocks the signals that could end it, except SIGKILL. Its input is a pipe
/// from this process, whose end tells it that this process has died.
/// </summary>
internal sealed class HelperProcess(int id, SafeFileHandle pipe) : IDisposable
{
    public int Id => id;

    /// <exception cref="IOException">The process cannot be started.</exception>
    public static HelperProcess Start(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment,
        bool hasOwnSession)
    {
        SafeFileHandle.CreateAnonymousPipe(out SafeFileHandle reader, out SafeFileHandle writer);
        using (reader)
        {
            int error = UnixProcess.Start(words, environment, reader, out int id, blocksSignals: true, hasOwnSession);
            if (error != 0)
            {
                writer.Dispose();
                throw new IOException(Marshal.GetPInvokeErrorMessage(error));
            }

            return new HelperProcess(id, writer);
        }
    }

    /// <exception cref="IOException">The helper has ended.</exception>
    public void Write(ReadOnlySpan<byte> bytes) => RandomAccess.Write(pipe, bytes, fileOffset: 0);

    /// <summary>Kills the helper before it can see the end of its input.</summary>
    public void Dispose()
    {
        if (!pipe.IsClosed)
        {
            UnixProcess.KillChild(id);
            pipe.Dispose();
        }
    }
}
