using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Text;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Terminal;

/// <summary>Asks for a password without showing it. If the input is not a terminal, reads a line.</summary>
internal static partial class Passwords
{
    /// <summary>The size in bytes reserved for the C library's terminal settings; larger than on any system.</summary>
    private const int SettingsSize = 256;

    /// <summary>The local mode that makes the terminal show what is typed.</summary>
    private const int Echo = 8;

    /// <summary>The offset of the local modes in the terminal settings (struct termios).</summary>
    private static int ModesOffset => OperatingSystem.IsMacOS() ? 24 : 12;

    public static string Ask(string prompt)
    {
        Write(prompt);
        string password = Input.IsTerminal ? ReadFromTerminal() : Input.ReadLine(out _).TrimEnd('\r');
        Write("\n");
        return password;
    }

    private static string ReadFromTerminal() => OperatingSystem.IsWindows() ? ReadKeys() : ReadHidden();

    private static void Write(string text)
    {
        Printer.Output.Write(Encoding.UTF8.GetBytes(text));
        Printer.Output.Flush();
    }

    /// <summary>
    /// Reads a line while the terminal does not show what is typed. Restores the settings afterwards, and also if SIGINT or
    /// SIGTERM ends the program. A shell turns the echo on at Ctrl-Z, so it is turned off again when the program continues.
    /// </summary>
    [UnsupportedOSPlatform("windows")]
    private static string ReadHidden()
    {
        byte[] before = new byte[SettingsSize];
        _ = GetSettings(0, before);
        byte[] hidden = [.. before];
        Span<byte> modes = hidden.AsSpan(ModesOffset);
        BinaryPrimitives.WriteUInt32LittleEndian(modes, BinaryPrimitives.ReadUInt32LittleEndian(modes) & ~(uint)Echo);
        var gate = new Lock();
        bool isRestored = false;
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => Restore());
        using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => Restore());
        using PosixSignalRegistration resume = PosixSignalRegistration.Create(PosixSignal.SIGCONT, _ => Hide());
        Hide();
        try
        {
            return Input.ReadLine(out _);
        }
        finally
        {
            Restore();
        }

        // A handler runs on another thread, and may be late. It must not leave the terminal without its echo.
        void Hide()
        {
            lock (gate)
            {
                if (!isRestored)
                {
                    _ = SetSettings(0, 0, hidden);
                }
            }
        }

        void Restore()
        {
            lock (gate)
            {
                isRestored = true;
                _ = SetSettings(0, 0, before);
            }
        }
    }

    private static string ReadKeys()
    {
        var text = new StringBuilder();
        while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
        {
            if (key.Key == ConsoleKey.Backspace)
            {
                text.Length = Math.Max(text.Length - 1, 0);
            }
            else
            {
                text.Append(key.KeyChar);
            }
        }

        return text.ToString();
    }

    [LibraryImport("libc", EntryPoint = "tcgetattr")]
    private static partial int GetSettings(int file, Span<byte> settings);

    [LibraryImport("libc", EntryPoint = "tcsetattr")]
    private static partial int SetSettings(int file, int when, ReadOnlySpan<byte> settings);
}
