using System.Text;
using Quorate.CommandLine;
using Quorate.Protocol.Text;

namespace Quorate.Etcdctl.Terminal;

/// <summary>Redraws a terminal in place. It changes no mode of the terminal, so nothing is left to restore.</summary>
internal static class LiveScreen
{
    private const string Home = "\e[H";
    private const string EraseBelow = "\e[J";

    private static readonly Stream s_output = StandardOutput.Open();

    public static void Show(string text)
    {
        s_output.Write(Encoding.UTF8.GetBytes(Home + EraseBelow + InvisibleCharEscaper.Lines(text)));
        s_output.Flush();
    }
}
