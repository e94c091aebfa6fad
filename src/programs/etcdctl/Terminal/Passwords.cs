using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Terminal;

/// <summary>Asks for a password without showing it. If the input is not a terminal, reads a line.</summary>
internal static partial class Passwords
{
    /// <summary>The size in bytes reserved for the C library's terminal settings; larger than on any system.</summary>
    private const int SettingsSize = 256;

    /// <summary>The offset of the local modes in Linux's terminal settings (struct termios).</summary>
    private const int ModesOffset = 12;

    /// <summary>The local mode that makes the terminal show what is typed.</summary>
    private const int Echo = 8;

    public static string Ask(string prompt)
    {
        Write(prompt);
        string password = Input.IsTerminal ? ReadFromTerminal() : Input.ReadLine(out _).TrimEnd('\r');
        Write("\n");
        return password;
    }

    private static string ReadFromTerminal() => OperatingSystem.IsLinux() ? ReadHidden() : ReadKeys();

    private static void Write(string text)
    {
        Printer.Output.Write(Encoding.UTF8.GetBytes(text));
        Printer.Output.Flush();
    }

    /// <summary>
    /// Reads a line while the terminal does not show what is typed. Restores the settings afterwards, and also if SIGINT or
    /// SIGTERM ends the program.
    /// </summary>
    private static string ReadHidden()
    {
        byte[] before = new byte[SettingsSize];
        _ = GetSettings(0, before);
        byte[] hidden = [.. before];
        Span<byte> modes = hidden.AsSpan(ModesOffset);
        BinaryPrimitives.WriteUInt32LittleEndian(modes, BinaryPrimitives.ReadUInt32LittleEndian(modes) & ~(uint)Echo);
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ =>
            SetSettings(0, 0, before));
        using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ =>
            SetSettings(0, 0, before));
        _ = SetSettings(0, 0, hidden);
        try
        {
            return Input.ReadLine(out _);
        }
        finally
        {
            _ = SetSettings(0, 0, before);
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
