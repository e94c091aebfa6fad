using System.Text;
using Quorate.Etcdctl;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Runs Quorate's etcdctl inside the test process, which avoids starting a process for each of many commands.</summary>
internal static class OwnEtcdctl
{
    public static async Task<Printed> RunAsync(string[] words, string input, IReadOnlyDictionary<string, string> variables)
    {
        (Stream printer, Stream source, TextWriter error) = (Printer.Output, Input.Source, Console.Error);
        var output = new MemoryStream();
        var errors = new StringWriter();
        try
        {
            (Printer.Output, Input.Source) = (output, new MemoryStream(Encoding.UTF8.GetBytes(input)));
            Console.SetError(errors);
            int code = await CtlProgram.RunAsync(words, variables).WaitAsync(TimeSpan.FromSeconds(60));
            return new Printed(Encoding.UTF8.GetString(output.ToArray()), errors.ToString(), code);
        }
        finally
        {
            (Printer.Output, Input.Source) = (printer, source);
            Console.SetError(error);
        }
    }
}
