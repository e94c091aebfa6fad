using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace Quorate.Diagnostics.Processes;

/// <summary>Lets a program run as a service of Windows: talks to the service control manager, if that has started it.</summary>
[SupportedOSPlatform("windows")]
internal static unsafe partial class WindowsService
{
    private const int Stopped = 1;
    private const int StopPending = 3;
    private const int Running = 4;

    private static readonly CancellationTokenSource s_stopping = new();
    private static readonly ManualResetEventSlim s_isKnown = new();
    private static readonly Lock s_lock = new();

    /// <summary>The handle for reporting the state; 0 if the process is no service, or has reported its end.</summary>
    private static nint s_service;

    /// <summary>Cancelled when the service is asked to stop, or Windows shuts down.</summary>
    public static CancellationToken Stopping => s_stopping.Token;

    /// <summary>
    /// Runs a program and returns its exit code. If the process is a service, it is reported as running at once, without waiting
    /// for the program to become ready, and as stopped when the program returns.
    /// </summary>
    public static int Run(Func<int> program)
    {
        new Thread(Dispatch) { Name = "service", IsBackground = true }.Start();
        int code = program();
        s_isKnown.Wait();
        Report(Stopped, code);
        return code;
    }

    private static void Dispatch()
    {
        // The table has one entry, a name and a start function, and ends with two null pointers. The dispatcher returns when the
        // service has stopped, or fails at once if the process is no service.
        fixed (char* name = "")
        {
            nint* table = stackalloc nint[] { (nint)name, (nint)(delegate* unmanaged<int, nint, void>)&Start, 0, 0 };
            _ = StartServiceCtrlDispatcherW(table);
        }

        s_isKnown.Set();
    }

    [UnmanagedCallersOnly]
    private static void Start(int count, nint arguments)
    {
        // The first argument is the name of the service.
        s_service = RegisterServiceCtrlHandlerExW(*(char**)arguments, &Control, 0);
        Report(Running);
        s_isKnown.Set();
    }

    [UnmanagedCallersOnly]
    private static int Control(int control, int eventType, nint data, nint context)
    {
        const int Stop = 1, Interrogate = 4, Shutdown = 5, Preshutdown = 15, NotImplemented = 120;
        if (control is not (Stop or Shutdown or Preshutdown))
        {
            return control == Interrogate ? 0 : NotImplemented;
        }

        Report(StopPending);
        _ = s_stopping.CancelAsync();
        return 0;
    }

    private static void Report(int state, int code = 0)
    {
        const int OwnProcess = 0x10, AcceptsStopAndShutdown = 0x105, OwnErrorCode = 1066, StopMilliseconds = 30_000;
        lock (s_lock)
        {
            if (s_service != 0)
            {
                // The fields of SERVICE_STATUS: service type, state, accepted controls, Windows' exit code, the service's own
                // exit code, checkpoint, and the expected wait in milliseconds.
                int* status = stackalloc int[]
                {
                    OwnProcess, state, state == Running ? AcceptsStopAndShutdown : 0, code == 0 ? 0 : OwnErrorCode, code, 0,
                    state == StopPending ? StopMilliseconds : 0,
                };
                _ = SetServiceStatus(s_service, status);
                s_service = state == Stopped ? 0 : s_service;
            }
        }
    }

    [LibraryImport("advapi32")]
    private static partial int StartServiceCtrlDispatcherW(nint* table);

    [LibraryImport("advapi32")]
    private static partial nint RegisterServiceCtrlHandlerExW(char* name, delegate* unmanaged<int, int, nint, nint, int> handler,
        nint context);

    [LibraryImport("advapi32")]
    private static partial int SetServiceStatus(nint service, int* status);
}
